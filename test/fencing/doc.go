// Package fencing tests that the SQL guards of all languages protect one row together, on real
// PostgreSQL, MariaDB and SQLite databases. It is a separate module because of its drivers.
//
//	.ci/release fencing
//
// The tests start their own servers on loopback. The Python, Java and TypeScript holders are the
// programs in holders/, and they contain the code of docs/use/fencing.md. A holder reads commands with
// tab-separated fields, and answers each with one line:
//
//	exclusive RESOURCE TOKEN   begins a transaction and checks the token: "admitted"
//	shared RESOURCE TOKEN      the same for a shared token
//	write                      follows "admitted"; adds a row to the table writes and commits: "done"
//	ship ORDER TOKEN           runs the manual's example, which is for PostgreSQL: "done"
//
// A stale token is answered with "stale GREATEST", after a rollback. Any other error ends the holder.
//
// The TypeScript and Java holders also take "ignore-error RESOURCE TOKEN", whose work ignores a failed statement.
//
// holders/ also has a Django site and a Spring site, with the code of docs/use/transactions.md.
// Its pytest suite runs docs/examples/conftest.py, which takes PostgreSQL databases from a pool.
package fencing
