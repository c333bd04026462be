// Package compat tests that the programs and nodes of the last release keep working, and that the stored
// data of every release opens. releases.txt lists the releases. testdata/all has what the last one offers:
//
//   - offered.txt has the features of the program: commands, flags, exit codes, environment
//     variables, routes, JSON fields, metrics, protocol replies, and the answers of lock_api and of
//     the directive lock.
//   - api.go.txt declares the API of the Go client, and apidiff compares the current API with it.
//   - python, typescript and java have the APIs of these clients, for the step api of their check.sh.
//   - modules.txt has the versions of the required Go modules, below which go.mod must not fall.
//
// Each release also has its own directory in testdata:
//
//   - adapt holds its new or changed Caddyfiles, and the JSON that they adapt to.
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
// The TestRolling tests build the last release from the Git history and run it with the current
// program, as nodes of one cluster and as client and server. They need CADDYLOCK_FULL_TESTS=1.
//
// Never change or remove recorded data. To add a release, run
//
//	test/compat/record NUMBER COMMIT
package compat
