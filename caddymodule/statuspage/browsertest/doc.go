// Package browsertest tests the status page in headless Chromium, against a cluster of real
// processes. It is a separate module, so that users of the lock server do not depend on the browser
// driver.
//
// The tests are skipped unless Chromium is on the PATH or named by CHROMIUM. To save screenshots:
//
//	go test -args -screenshots /tmp/shots
package browsertest
