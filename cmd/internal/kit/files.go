package kit

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/proxy/master"
)

// Must ends the test at an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ShortDir returns a temporary directory that every user can enter. Unlike that of testing.T, its path leaves room for the name of a
// socket, which has at most 107 bytes.
func ShortDir(t testing.TB) string {
	t.Helper()
	return shortDirIn(t, os.TempDir())
}

// MemoryDir is like ShortDir, but in memory if the system has room there and can run programs from it. It is for servers. On a busy
// host, the syncs of an agent can otherwise take longer than a follower may lag.
func MemoryDir(t testing.TB) string {
	t.Helper()
	const memory = "/dev/shm"
	const room = 2 << 30
	var stat unix.Statfs_t
	err := unix.Statfs(memory, &stat)
	if err != nil || stat.Flags&(unix.ST_NOEXEC|unix.ST_RDONLY) != 0 || stat.Bavail*uint64(stat.Bsize) < room {
		return ShortDir(t)
	}
	return shortDirIn(t, memory)
}

func shortDirIn(t testing.TB, parent string) string {
	t.Helper()
	dir, err := os.MkdirTemp(parent, "pr")
	Must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	Must(t, os.Chmod(dir, 0o755))
	return dir
}

// ReadText returns the content of a file that must exist.
func ReadText(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	Must(t, err)
	return string(text)
}

// WriteSettled writes a file that every user can read, and dates it back. Postfix waits for a file that has just been written.
func WriteSettled(t testing.TB, path, text string) {
	t.Helper()
	Must(t, writeSettled(path, text))
}

func writeSettled(path, text string) error {
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		return err
	}
	past := time.Now().Add(-time.Minute)
	return errors.Join(os.Chmod(path, 0o644), os.Chtimes(path, past, past))
}

// CopyProgram copies a file, and makes the copy executable.
func CopyProgram(t testing.TB, from, to string) {
	t.Helper()
	content, err := os.ReadFile(from)
	Must(t, err)

	// A child that another test forks now would keep the file open for writing, and the program could not start meanwhile.
	syscall.ForkLock.RLock()
	err = os.WriteFile(to, content, 0o755)
	syscall.ForkLock.RUnlock()
	Must(t, err)
}

// An Account is a user of the system.
type Account struct {
	UID int
	GID int
}

// LookupAccount returns a user that must exist.
func LookupAccount(t testing.TB, name string) Account {
	t.Helper()
	found, err := master.LookupAccount(name)
	Must(t, err)
	return Account{UID: found.UID, GID: found.GID}
}

// Own gives a file to the user.
func (a Account) Own(t testing.TB, path string) {
	t.Helper()
	Must(t, os.Chown(path, a.UID, a.GID))
}

// ProcessAttributes returns what makes a command run as the user.
func (a Account) ProcessAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{
		Credential: &syscall.Credential{Uid: uint32(a.UID), Gid: uint32(a.GID)},
	}
}
