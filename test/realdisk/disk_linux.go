package realdisk

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// These ioctls are from linux/fs.h and linux/ext4.h.
const (
	ioctlFreeze   = 0xc0045877
	ioctlThaw     = 0xc0045878
	ioctlShutdown = 0x8004587d
	// noLogFlush makes a shutdown drop all that has not reached the device.
	noLogFlush = 2
)

// unmountTimeout is how long other processes may keep a file system busy. A process that any test
// forks has copies of all descriptors until its exec.
const unmountTimeout = 10 * time.Second

// Disk is a mounted file system.
type Disk struct {
	tb         testing.TB
	image, dir string
}

// Require skips the test if it cannot have a disk.
func Require(tb testing.TB) {
	tb.Helper()
	if os.Geteuid() != 0 {
		tb.Skip("mounting a file system needs root")
	}
	for _, program := range []string{"mkfs.ext4", "mount", "mountpoint", "fsfreeze"} {
		if _, err := exec.LookPath(program); err != nil {
			tb.Skipf("mounting a file system needs the program %s", program)
		}
	}
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		tb.Skipf("mounting a file system needs loop devices: %v", err)
	}
	_ = control.Close()
}

// Mount creates the directory dir, and mounts an empty file system there until the test ends.
func Mount(tb testing.TB, dir string) *Disk {
	tb.Helper()
	Require(tb)
	d := &Disk{tb: tb, image: filepath.Join(tb.TempDir(), "image"), dir: dir}
	d.must(run("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_journal_init", d.image, "256M"))
	d.unmountAtEnd()
	if err := d.mount(); err != nil {
		tb.Skipf("this system does not allow mounts: %v", err)
	}
	return d
}

// unmountAtEnd leaves the unmounting to another process, so that it happens even if the test
// process is killed. The kernel then frees the loop device.
func (d *Disk) unmountAtEnd() {
	d.tb.Helper()
	const script = `read -r _; mountpoint -q "$0" || exit 0; fsfreeze --unfreeze "$0"; umount --lazy "$0"`
	cmd := exec.Command("sh", "-c", script, d.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Ctrl+C must not reach it.
	alive, err := cmd.StdinPipe()
	d.must(err)
	d.must(cmd.Start())
	d.tb.Cleanup(func() {
		if err := errors.Join(alive.Close(), cmd.Wait()); err != nil {
			d.tb.Errorf("unmounting %s: %v", d.dir, err)
		}
	})
}

func (d *Disk) mount() error {
	if err := os.Mkdir(d.dir, 0o700); err != nil {
		return err
	}
	return run("mount", "-t", "ext4", "-o", "loop,errors=remount-ro", d.image, d.dir)
}

// CutPower discards all that has not reached the device, and fails every later call. Send SIGKILL to
// the processes that use the disk first, because a real power cut would not let them see an error.
func (d *Disk) CutPower() {
	d.tb.Helper()
	d.must(d.control(func(fd int) error { return unix.IoctlSetPointerInt(fd, ioctlShutdown, noLogFlush) }))
}

// TurnReadOnly writes everything out, and then has the file system give up as after an error of the
// device. Open files become read-only too.
func (d *Disk) TurnReadOnly() {
	d.tb.Helper()
	d.must(d.control(unix.Syncfs))
	d.must(unix.Mount("", d.dir, "", unix.MS_REMOUNT, "abort"))
}

// Freeze blocks all writes until thaw is called or the test ends. Not even SIGKILL ends a blocked
// process, so call Freeze after whatever registers a cleanup that waits for one.
func (d *Disk) Freeze() (thaw func()) {
	d.tb.Helper()
	d.must(d.control(func(fd int) error { return unix.IoctlSetInt(fd, ioctlFreeze, 0) }))
	thaw = func() {
		err := d.control(func(fd int) error { return unix.IoctlSetInt(fd, ioctlThaw, 0) })
		if err != nil && !errors.Is(err, unix.EINVAL) { // EINVAL means that it is not frozen.
			d.tb.Error(err)
		}
	}
	d.tb.Cleanup(thaw)
	return thaw
}

// Fill takes all free space.
func (d *Disk) Fill() {
	d.tb.Helper()
	d.must(d.control(func(dir int) error {
		file, err := syscall.Openat(dir, "filler", syscall.O_WRONLY|syscall.O_CREAT|syscall.O_CLOEXEC, 0o600)
		if err != nil {
			return err
		}

		var end int64
		for step := int64(64 << 20); step >= 4096; step /= 2 {
			for syscall.Fallocate(file, 0, end, step) == nil {
				end += step
			}
		}
		return syscall.Close(file)
	}))
}

// Reboot mounts the file system again, which replays its own journal. No process may be using it.
func (d *Disk) Reboot() {
	d.tb.Helper()
	err := unix.Unmount(d.dir, 0)
	for deadline := time.Now().Add(unmountTimeout); errors.Is(err, unix.EBUSY) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
		err = unix.Unmount(d.dir, 0)
	}
	d.must(err)
	// This also ends the copies of the mount in the namespaces that other tests have made meanwhile.
	d.must(os.Remove(d.dir))
	d.must(d.mount())
}

// control calls do with a descriptor of the file system. It never passes one of the machine's own.
func (d *Disk) control(do func(fd int) error) error {
	fd, err := unix.Open(d.dir, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()
	var own, parent unix.Stat_t
	if err := errors.Join(unix.Fstat(fd, &own), unix.Stat(filepath.Dir(d.dir), &parent)); err != nil {
		return err
	}
	if own.Dev == parent.Dev {
		return errors.New("it is not mounted")
	}
	return do(fd)
}

func (d *Disk) must(err error) {
	d.tb.Helper()
	if err != nil {
		d.tb.Fatalf("the disk at %s: %v", d.dir, err)
	}
}

func run(program string, args ...string) error {
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}
