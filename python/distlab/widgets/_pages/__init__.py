"""Static HTML of bounded size, without scripts: the parts that stories, verdicts and the command's reports share."""
