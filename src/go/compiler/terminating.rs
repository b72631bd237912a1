//! Syntactic properties of function bodies: deferred calls and terminating statements.
use super::syntax::{Block, Expr, Kind, Statement, StatementKind};

/// Returns `true` if the statements contain a `defer`, not counting nested function literals.
pub(crate) fn defers(items: &[Statement]) -> bool {
    items.iter().any(|it| match &it.stmt {
        StatementKind::Defer(_) => true,
        StatementKind::Block(it) => defers(&it.statements),
        StatementKind::Labeled(_, it) => defers(std::slice::from_ref(it)),
        StatementKind::If(it) => {
            defers(&it.then.statements)
                || it.otherwise.as_ref().is_some_and(|it| defers(std::slice::from_ref(it)))
        }
        StatementKind::For(it) => defers(&it.body.statements),
        StatementKind::Switch(it) => it.cases.iter().any(|it| defers(&it.body.statements)),
        StatementKind::Select(cases) => cases.iter().any(|it| defers(&it.body.statements)),
        _ => false,
    })
}

/// Returns `true` if the list ends in a terminating statement, as the Go specification defines it.
pub(crate) fn is_terminating(items: &[Statement]) -> bool {
    let Some(last) = items.last() else { return false };
    match &last.stmt {
        StatementKind::Return(_) | StatementKind::Leave("goto", _) => true,
        StatementKind::Expression(Expr { kind: Kind::Call(it), .. }) => it.callee.is_name("panic"),
        StatementKind::Block(it) => is_terminating(&it.statements),
        StatementKind::Labeled(label, it) => {
            is_terminating(std::slice::from_ref(it))
                && !breaks(std::slice::from_ref(it), Some(&label.text), false)
        }
        StatementKind::If(it) => {
            is_terminating(&it.then.statements)
                && it.otherwise.as_ref().is_some_and(|it| is_terminating(std::slice::from_ref(it)))
        }
        StatementKind::For(it) => {
            let endless = matches!(&it.head, super::syntax::Head::Clauses { condition: None, .. });
            endless && !breaks(&it.body.statements, None, true)
        }
        StatementKind::Switch(it) => {
            let all = it
                .cases
                .iter()
                .all(|it| is_terminating_case(&it.body) && !breaks(&it.body.statements, None, true));
            all && it.cases.iter().any(|it| it.values.is_none())
        }
        StatementKind::Select(cases) => cases
            .iter()
            .all(|it| is_terminating(&it.body.statements) && !breaks(&it.body.statements, None, true)),
        _ => false,
    }
}

fn is_terminating_case(body: &Block) -> bool {
    let falls =
        matches!(body.statements.last().map(|it| &it.stmt), Some(StatementKind::Leave("fallthrough", _)));
    falls || is_terminating(&body.statements)
}

/// Returns `true` if the statements contain a `break` out of the enclosing statement: one with `label`, or an
/// unlabeled one if `plain` is set.
fn breaks(items: &[Statement], label: Option<&str>, plain: bool) -> bool {
    items.iter().any(|it| match &it.stmt {
        StatementKind::Leave("break", None) => plain,
        StatementKind::Leave("break", Some(name)) => label == Some(&*name.text),
        StatementKind::Block(it) => breaks(&it.statements, label, plain),
        StatementKind::Labeled(_, it) => breaks(std::slice::from_ref(it), label, plain),
        StatementKind::If(it) => {
            breaks(&it.then.statements, label, plain)
                || it.otherwise.as_ref().is_some_and(|it| breaks(std::slice::from_ref(it), label, plain))
        }
        StatementKind::For(it) => breaks(&it.body.statements, label, false),
        StatementKind::Switch(it) => it.cases.iter().any(|it| breaks(&it.body.statements, label, false)),
        StatementKind::Select(cases) => cases.iter().any(|it| breaks(&it.body.statements, label, false)),
        _ => false,
    })
}
