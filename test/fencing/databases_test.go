//go:build linux

package fencing

import (
	"database/sql"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/test/ports"
)

const (
	patience = time.Minute
	// nobody runs the servers in place of root, which they refuse.
	nobody = 65534
)

// database is a running database, and the ways of each language to reach it.
type database struct {
	dialect fence.Dialect
	db      *sql.DB
	// addr is set for PostgreSQL, which the frameworks use.
	addr string
	// impatient fails instead of waiting for another transaction.
	impatient *sql.DB
	// serial is the type of a column that numbers the rows.
	serial string
	// programs has the command of each holder besides Go's.
	programs map[string][]string
}

func startPostgres(t *testing.T) *database {
	dir, addr := serverDir(t), ports.Free(t)
	host, port, _ := net.SplitHostPort(addr)
	initdb := serverCommand(dir, "initdb", "--pgdata=data", "--username=test", "--auth=trust", "--encoding=UTF8", "--no-locale", "--no-sync")
	if output, err := initdb.CombinedOutput(); err != nil {
		t.Fatalf("initdb: %v\n%s", err, output)
	}
	serve(t, syscall.SIGINT, serverCommand(dir, "postgres", "-D", "data", "-h", host, "-p", port, "-k", "", "-F"))
	url := "postgresql://test@" + addr + "/postgres?sslmode=disable"
	return &database{
		dialect:   fence.Postgres,
		addr:      addr,
		db:        connect(t, "pgx", url),
		impatient: connect(t, "pgx", url+"&lock_timeout=1"),
		serial:    "BIGSERIAL",
		programs: map[string][]string{
			"psycopg":  python("psycopg", url),
			"psycopg2": python("psycopg2", url),
			"java":     java("POSTGRES", "jdbc:postgresql://"+addr+"/postgres?user=test"),
			"pg":       {"node", "holders/build/holder.js", url},
		},
	}
}

// PyMySQL and Go's driver count the changed rows of an update, and the JDBC driver the matched ones.
func startMariaDB(t *testing.T) *database {
	dir, addr := serverDir(t), ports.Free(t)
	host, port, _ := net.SplitHostPort(addr)
	serve(t, syscall.SIGTERM, serverCommand(dir, "mariadbd", "--no-defaults", "--datadir="+dir, "--socket="+dir+"/socket",
		"--bind-address="+host, "--port="+port, "--skip-grant-tables", "--innodb-flush-log-at-trx-commit=0"))
	source := "root@tcp(" + addr + ")/"
	execute(t, connect(t, "mysql", source), "CREATE DATABASE fencing CHARACTER SET utf8mb4")
	return &database{
		dialect:   fence.MySQL,
		db:        connect(t, "mysql", source+"fencing"),
		impatient: connect(t, "mysql", source+"fencing?innodb_lock_wait_timeout=0"),
		serial:    "BIGINT AUTO_INCREMENT",
		programs: map[string][]string{
			"pymysql": python("pymysql", addr),
			"java":    java("MYSQL", "jdbc:mariadb://"+addr+"/fencing?user=root"),
		},
	}
}

func startSQLite(t *testing.T) *database {
	path := filepath.Join(t.TempDir(), "test.db")
	return &database{
		dialect:   fence.SQLite,
		db:        connect(t, "sqlite", "file:"+path+"?_pragma=journal_mode(wal)&_pragma=busy_timeout(60000)"),
		impatient: connect(t, "sqlite", "file:"+path),
		serial:    "INTEGER",
		programs: map[string][]string{
			"sqlite3": python("sqlite3", path),
			"java":    java("SQLITE", "jdbc:sqlite:"+path+"?busy_timeout=60000"),
		},
	}
}

func python(driver, target string) []string { return pythonProgram("holder.py", driver, target) }

func pythonProgram(file string, args ...string) []string {
	return append([]string{"env", "PYTHONPATH=../../client/python/src", "holders/build/venv/bin/python", "-Xutf8", "-u", "holders/" + file}, args...)
}

func java(dialect, url string) []string { return javaProgram("Holder", dialect, url) }

func javaProgram(class string, args ...string) []string {
	return append([]string{"java", "-XX:TieredStopAtLevel=1", "-cp", "holders/build/classes:holders/build/jars/*", class}, args...)
}

// serverDir is not t.TempDir, whose parent only this user may enter.
func serverDir(t *testing.T) string {
	dir := ports.SocketDir(t)
	if os.Getuid() == 0 {
		must(t, os.Chown(dir, nobody, nobody))
	}
	return dir
}

func serverCommand(dir, program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if os.Getuid() == 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	}
	return cmd
}

// serve runs a server until the test ends.
func serve(t *testing.T, stop os.Signal, server *exec.Cmd) {
	server.Stderr = t.Output()
	must(t, server.Start())
	t.Cleanup(func() {
		_ = server.Process.Signal(stop)
		_ = server.Wait()
	})
}

// connect waits until the database answers.
func connect(t *testing.T, driver, source string) *sql.DB {
	db, err := sql.Open(driver, source)
	must(t, err)
	t.Cleanup(func() { _ = db.Close() })
	deadline := time.Now().Add(patience)
	for err := db.Ping(); err != nil; err = db.Ping() {
		if time.Now().After(deadline) {
			t.Fatalf("connect to %s: %v", source, err)
		}
		time.Sleep(50 * time.Millisecond)
	}
	return db
}

func execute(t *testing.T, db *sql.DB, statement string) {
	t.Helper()
	_, err := db.Exec(statement)
	must(t, err)
}

func (d *database) queryInt(t *testing.T, query string) (n int) {
	t.Helper()
	must(t, d.db.QueryRow(query).Scan(&n))
	return n
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
