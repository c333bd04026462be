package prompt

// inScript reports false, because a Windows shell starts typed commands and those of a script alike.
func inScript() bool { return false }
