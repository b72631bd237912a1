// Scans strings into integers, floats, booleans and words. Any other operand or verb stops the simulation.

package fmt

import (
	"builtin"
	"errors"
	"io"
	"strconv"
	"unicode"
)

const decimal = "0123456789"

type scanner struct {
	rest      []rune
	token     string // the runes of the current operand
	multiline bool   // whether a newline counts as a space
	percent   bool   // whether the literal text since the last verb has a %%
	err       error  // the first failure
}

func Sscan(str string, a ...any) (n int, err error) {
	s := &scanner{rest: []rune(str), multiline: true}
	n = s.operands(a)
	return n, s.err
}

func Sscanln(str string, a ...any) (n int, err error) {
	s := &scanner{rest: []rune(str)}
	n = s.operands(a)
	if s.skipBlanks(); len(s.rest) > 0 && s.rest[0] != '\n' {
		s.fail("expected newline")
	}
	return n, s.err
}

func Sscanf(str string, format string, a ...any) (n int, err error) {
	s, pattern := &scanner{rest: []rune(str)}, &scanner{rest: []rune(format)}
	for len(pattern.rest) > 0 && s.err == nil {
		if unicode.IsSpace(pattern.rest[0]) {
			s.matchSpace(pattern)
		} else if len(pattern.rest) == 1 && pattern.accept("%") {
			s.fail("missing verb: % at end of format string")
		} else if !pattern.accept("%") || pattern.rest[0] == '%' {
			s.percent = s.percent || pattern.rest[0] == '%'
			s.matchRune(pattern.next())
		} else if s.verb(pattern, a[n:]) {
			n++
		}
	}
	if n < len(a) {
		s.fail("too many operands")
	}
	return n, s.err
}

// check records a failure, and reports whether there has been none so far.
func (s *scanner) check(err error) bool {
	if s.err == nil {
		s.err = err
	}
	return s.err == nil
}

func (s *scanner) fail(message string) { s.check(errors.New(message)) }

func (s *scanner) next() rune {
	r := s.rest[0]
	s.rest, s.token = s.rest[1:], s.token+string(r)
	return r
}

// accept consumes the next rune if it is in the set.
func (s *scanner) accept(set string) bool {
	for _, r := range set {
		if len(s.rest) > 0 && s.rest[0] == r {
			s.next()
			return true
		}
	}
	return false
}

func (s *scanner) acceptRun(set string) (found bool) {
	for s.accept(set) {
		found = true
	}
	return found
}

// acceptWord consumes as much as it can of a word in either case, and returns the number of letters.
func (s *scanner) acceptWord(word string) (n int) {
	for n < len(word) && s.accept(word[n:n+1]+string(rune(word[n]-'a'+'A'))) {
		n++
	}
	return n
}

// skipBlanks skips spaces, and stops at a newline unless it counts as a space.
func (s *scanner) skipBlanks() (found bool) {
	for len(s.rest) > 0 && unicode.IsSpace(s.rest[0]) && (s.multiline || s.rest[0] != '\n') {
		s.rest, found = s.rest[1:], true
	}
	return found
}

func (s *scanner) skipToOperand() {
	if s.skipBlanks(); s.accept("\n") {
		s.fail("unexpected newline")
	}
}

func (s *scanner) matchRune(want rune) {
	if len(s.rest) == 0 {
		s.check(io.ErrUnexpectedEOF)
	} else if s.next() != want {
		if s.percent {
			builtin.unsupported("scanning input that does not match a format with %%")
		}
		s.fail("input does not match format")
	}
}

// matchSpace matches a run of spaces in the pattern. Newlines must agree.
func (s *scanner) matchSpace(pattern *scanner) {
	newlines := false
	for blanks := pattern.skipBlanks(); ; blanks = pattern.skipBlanks() {
		if !pattern.accept("\n") {
			if blanks && !s.skipBlanks() && !newlines && len(s.rest) > 0 {
				if s.rest[0] == '\n' {
					s.fail("newline in input does not match format")
				}
				s.fail("expected space in input to match format")
			}
			return
		}
		if s.skipBlanks(); len(s.rest) > 0 && !s.accept("\n") {
			s.fail("newline in format does not match input")
		}
		newlines = true
	}
}

// verb scans the first of the operands, with the width and verb at the start of the pattern.
func (s *scanner) verb(pattern *scanner, operands []any) bool {
	pattern.token, s.percent = "", false
	pattern.acceptRun(decimal)
	width, noWidth := strconv.Atoi(pattern.token)
	if len(pattern.rest) == 0 || pattern.rest[0] == '%' {
		builtin.unsupported("scanning with a width and no verb")
	}
	if pattern.rest[0] != 'c' {
		s.skipToOperand()
	}
	if len(operands) == 0 {
		s.fail("too few operands for format '%" + string(pattern.rest) + "'")
		return false
	}
	all := s.rest
	if noWidth != nil || width > len(all) {
		width = len(all)
	}
	s.rest = all[:width]
	s.operand(pattern.next(), operands[0])
	s.rest = all[width-len(s.rest):]
	return s.err == nil
}

func (s *scanner) operands(a []any) int {
	for n, operand := range a {
		s.skipToOperand()
		if s.operand('v', operand); s.err != nil {
			return n
		}
	}
	return len(a)
}

func (s *scanner) operand(verb rune, operand any) {
	if len(s.rest) == 0 {
		s.check(io.EOF)
	}
	if s.token = ""; s.err != nil {
		return
	}
	switch target := operand.(type) {
	case *string:
		requireVerb(verb, "sv")
		for len(s.rest) > 0 && !unicode.IsSpace(s.rest[0]) {
			s.next()
		}
		*target = s.token
	case *bool:
		if value := s.boolean(verb); s.err == nil {
			*target = value
		}
	case *float64:
		if value := s.float(verb); s.err == nil {
			*target = value
		}
	case *int:
		if value := s.signed(verb, 64); s.err == nil {
			*target = int(value)
		}
	case *int64:
		if value := s.signed(verb, 64); s.err == nil {
			*target = value
		}
	case *int32:
		if value := s.signed(verb, 32); s.err == nil {
			*target = int32(value)
		}
	case *uint64:
		base := s.digits(verb)
		if value, err := strconv.ParseUint(s.token, base, 64); s.check(err) {
			*target = value
		}
	default:
		builtin.unsupported(Sprintf("scanning into a value of type %T", operand))
	}
}

func requireVerb(verb rune, verbs string) {
	if allowed := (scanner{rest: []rune{verb}}); !allowed.accept(verbs) {
		builtin.unsupported("scanning this operand with %" + string(verb))
	}
}

func (s *scanner) boolean(verb rune) bool {
	requireVerb(verb, "tv")
	first, rest := s.next(), ""
	if first == 't' || first == 'T' {
		rest = "rue"
	} else if first == 'f' || first == 'F' {
		rest = "alse"
	}
	if n := s.acceptWord(rest); n > 0 && n < len(rest) {
		s.fail("syntax error scanning boolean")
	}
	return first == '1' || rest == "rue"
}

func (s *scanner) float(verb rune) float64 {
	requireVerb(verb, "eEfFgGv")
	if s.acceptWord("nan") < 3 {
		if s.accept("+-"); s.acceptWord("inf") < 3 {
			if s.acceptRun(decimal + "_"); s.accept(".") {
				s.acceptRun(decimal + "_")
			}
			if n := len(s.token); s.accept("pP") || n > 0 && s.token[n-1] == '0' && n <= 2 && s.accept("xX") {
				builtin.unsupported("scanning a float with a binary exponent")
			}
			if s.accept("eE") {
				s.accept("+-")
				s.acceptRun(decimal + "_")
			}
		}
	}
	value, err := strconv.ParseFloat(s.token, 64)
	s.check(err)
	return value
}

func (s *scanner) signed(verb rune, bits int) int64 {
	if verb == 'c' {
		return int64(s.next())
	}
	s.accept("+-")
	base := s.digits(verb)
	value, err := strconv.ParseInt(s.token, base, 64)
	if s.check(err) && bits == 32 && value != int64(int32(value)) {
		s.fail("integer overflow on token " + s.token)
	}
	return value
}

// digits consumes the digits of an integer, and returns their base; 0 if the token tells it.
func (s *scanner) digits(verb rune) int {
	requireVerb(verb, "bodxXv")
	sets := map[rune]string{'b': "01", 'o': "01234567", 'd': decimal, 'x': decimal + "abcdefABCDEF", 'v': decimal + "_"}
	if verb == 'v' && s.accept("0") {
		set := sets['o']
		for _, prefix := range []string{"b", "o", "x"} {
			if s.acceptWord(prefix) == 1 {
				set = sets[rune(prefix[0])]
				break
			}
		}
		s.acceptRun(set + "_")
		return 0
	}
	if verb == 'X' {
		verb = 'x'
	}
	if len(s.rest) == 0 {
		s.check(io.EOF)
	} else if !s.acceptRun(sets[verb]) {
		s.fail("expected integer")
	}
	return map[rune]int{'b': 2, 'o': 8, 'd': 10, 'x': 16}[verb]
}
