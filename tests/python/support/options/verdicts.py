"""Tries the options of one subject, alone and in pairs, and gives each a verdict."""

import re
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import distlab as dl
from support.options.outcomes import outcome_of
from support.options.values import options_of

PASSING = ("acts", "warns", "refused")


class Subject(NamedTuple):
    """A call whose options are tried."""

    function: Callable  # has the signature and the docstring
    scenarios: Sequence[Callable]  # each takes the options as keywords, and returns a run, a result or a picture
    has_pairs: bool = True
    only: Sequence[str] = ()  # the options to try, if another subject tries the rest


class Verdict(NamedTuple):
    """The result of trying some values of an option."""

    kind: str  # one of PASSING, or "silent", "false warning", "two warnings", "crash" or "no value to try"
    detail: str = ""
    witness: tuple[Callable, Any] | None = None  # the scenario and the value that acted or warned


class Trial:
    """The calls of one subject, each of which is made once."""

    def __init__(self, label, subject):
        self.subject, self.known = subject, {}
        self.options = [
            each for each in options_of(label, subject.function) if each.name in (subject.only or [each.name])
        ]

    def outcome(self, scenario, options):
        key = scenario, repr(sorted(options.items()))
        if key not in self.known:
            self.known[key] = outcome_of(scenario, options)
        return self.known[key]

    def verdicts(self):
        """Return the verdicts by case, which reads "tries", "policy=lifo", or "tries&policy=lifo" for a pair."""
        self.check_baselines()
        found = {}
        for option in self.options:
            alone = self.alone(option)
            found |= alone
            witnesses = [verdict.witness for verdict in alone.values() if verdict.witness]
            for name, value in self.settings_beside(option) if witnesses else ():
                case = f"{option.name}&{name}" + ("" if name == "network" else f"={value}")
                found[case] = self.judge(option, option.values, {name: value}, first=witnesses[:1])
        for (_, options), outcome in self.known.items():
            if outcome.repeated:
                found.setdefault("(any)", Verdict("two warnings", f"{options}: {outcome.repeated}"))
        return found

    def check_baselines(self):
        """Fail unless each scenario gives a result that repeats, since any option would otherwise seem to act."""
        for scenario in self.subject.scenarios:
            baseline = self.outcome(scenario, {})
            assert not baseline.error, f"a scenario fails without options: {baseline.error!r}"
            assert baseline.equals(outcome_of(scenario, {})), "a scenario does not repeat"

    def alone(self, option):
        """Return the verdicts on an option. One of its numbers must act, but each word must differ from all others."""
        if not option.has_words:
            return {option.name: self.judge(option, option.values, {})}
        return {
            f"{option.name}={word}": self.judge(option, [word], {}, rivals=option.values[:index])
            for index, word in enumerate(option.values)
        }

    def settings_beside(self, option):
        """Yield each name and value of another option that the call accepts, and that may switch this one off."""
        for other in self.options if self.subject.has_pairs else ():
            for value in other.switches if other is not option else ():
                if not self.outcome(self.subject.scenarios[0], {other.name: value}).error:
                    yield other.name, value

    def judge(self, option, values, beside, *, rivals=(), first=()):
        """Return the verdict on some values, which must differ from the default and from the ``rivals``."""
        name, verdict = option.name, Verdict("no value to try", option.kind)
        without = beside | option.reference
        equal = [without, *(beside | {name: rival} for rival in rivals)]
        for scenario, value in [*first, *((each, value) for each in self.subject.scenarios for value in values)]:
            outcome, baseline = self.outcome(scenario, beside | {name: value}), self.outcome(scenario, without)
            if outcome.error and not isinstance(outcome.error, dl.DistlabError):
                return Verdict("crash", f"{value!r}: {outcome.error!r}")
            if outcome.error:
                # A value of the wrong type is a flaw of the table of values, and tells nothing about the option.
                if verdict.kind == "no value to try" and not isinstance(outcome.error, dl.ParameterTypeError):
                    verdict = Verdict("refused", str(outcome.error))
            elif claim := claim_of_no_effect(outcome, name):
                # A warning that the option also gets alone has been checked in all scenarios.
                is_checked = beside and claim_of_no_effect(self.outcome(scenario, {name: value}), name)
                scenarios = [scenario] if is_checked else self.subject.scenarios
                kind = "false warning" if self.acts_despite_warning(scenarios, name, value, without) else "warns"
                return Verdict(kind, f"{value!r}: {claim}", (scenario, value))
            elif not (equal := [each for each in equal if outcome.equals(self.outcome(scenario, each), name, value)]):
                return Verdict("acts", repr(value), (scenario, value))
            elif new := outcome.warnings - baseline.warnings:
                return Verdict("warns", f"{value!r}: {min(new)}", (scenario, value))
            else:
                verdict = Verdict("silent", f"{value!r} equals {equal[-1].get(name, 'the default')}")
        return verdict

    def acts_despite_warning(self, scenarios, name, value, without):
        """Return whether a value changes the outcome of any scenario in which it is said to have no effect."""
        for scenario in scenarios:
            outcome, baseline = self.outcome(scenario, without | {name: value}), self.outcome(scenario, without)
            is_comparable = not (outcome.error and baseline.error)
            if is_comparable and claim_of_no_effect(outcome, name) and not outcome.equals(baseline, name, value):
                return True
        return False


def claim_of_no_effect(outcome, name):
    """Return the warning that says that an option has no effect, or None."""
    pattern = rf"(?s)NoEffectWarning:.*(?<!above )\b{name}=( of \S+)? has no effect"
    return next((text for text in outcome.warnings if re.match(pattern, text)), None)
