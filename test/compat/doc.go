// Package compat tests that the programs, configurations, stored data and nodes of earlier releases
// keep working. releases.txt lists the releases, and each has a directory in testdata:
//
//   - api.go.txt declares its Go API, and apidiff compares the current API with it.
//   - python, typescript and java have the APIs of these clients, for the step api of each
//     client's check.sh.
//   - offered.txt lists the features of its program: commands, flags, exit codes, environment
//     variables, routes, JSON fields, metrics, protocol replies, and the answers of lock_api and of
//     the directive lock.
//   - adapt holds its Caddyfiles and the JSON that they adapt to.
//   - The files *locks.txt list the locks in its stored data.
//
// The archive data.zip in that directory has what the release has stored:
//
//   - state, journal and quorum are the data directories of a stopped node, of a killed node, and of
//     a killed quorum.
//   - notes has data directories in which more than the list of locks decides what a node does: the
//     manifest or another small file, the history, or the queue of a pool.
//   - folders has what init wrote, for packaged nodes and for a trial on one machine.
//
// The TestRolling tests build each release from the Git history and run it with the current
// program, as nodes of one cluster and as client and server. They need CADDYLOCK_FULL_TESTS=1.
// clients.sh runs the client tests of each release against the current clients.
//
// Never change or remove recorded files. To add the files of a release, run
//
//	test/compat/record NUMBER COMMIT
package compat
