// Package compat tests that the programs, configurations, stored data and nodes of earlier releases
// keep working. Each release has a directory in testdata:
//
//   - api.go.txt declares its Go API, and apidiff compares the current API with it.
//   - python, typescript and java have the APIs of these clients, for the step api of each
//     client's check.sh.
//   - offered.txt lists the features of its program: commands, flags, exit codes, environment
//     variables, routes, JSON fields, metrics and protocol replies.
//   - adapt holds its Caddyfiles and the JSON that they adapt to.
//   - state, journal and quorum are the data directories of a stopped node, of a killed node, and of
//     a killed quorum. The files *locks.txt list their locks.
//
// The TestRolling tests build each release from the Git history and run it with the current
// program, as nodes of one cluster and as client and server.
//
// Never change or remove recorded files. To add the files of a release, run
//
//	test/compat/record COMMIT
package compat
