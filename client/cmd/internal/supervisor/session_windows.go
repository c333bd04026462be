package supervisor

// Session reports that the session is unknown. On Windows, any process may outlive its wrapper.
func Session() (id int, known bool) { return 0, false }
