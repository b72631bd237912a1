"""The subjects, values, verdicts and exceptions of the law that every option acts."""
