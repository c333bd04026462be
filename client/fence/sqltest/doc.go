// Package sqltest tests the SQL guard of package fence against SQLite. It contains only tests. They
// have their own package so that importing fence pulls in no database driver.
package sqltest
