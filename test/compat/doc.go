// Package compat tests that programs, configurations and nodes of earlier commits keep working.
//
//   - go_*_test.go and config_*_test.go use every exported name of a commit, so they fail to
//     compile if one is removed. .ci/tools/offered generates them.
//   - testdata/*/offered.txt lists the features of the commit's program: commands, flags, exit
//     codes, environment variables, routes, JSON fields, metrics and protocol replies.
//   - testdata/*/adapt holds the commit's Caddyfiles and the JSON that they adapt to.
//   - testdata/*/state is the data directory of a stopped node, and locks.txt lists its locks.
//   - The TestRolling tests build an earlier program from the Git history and run it with the
//     current one, as nodes of one cluster and as client and server.
//
// Never change or remove recorded files. To add the files of a release, run
//
//	test/compat/record COMMIT
package compat
