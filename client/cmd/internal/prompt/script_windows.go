package prompt

// inScript reports false, because Windows does not show whether a person or a script has started a command.
func inScript() bool { return false }
