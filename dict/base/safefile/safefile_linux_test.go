package safefile_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"postraft/dict/base/safefile"
	"postraft/dict/base/testkit"
)

// stranger is a user ID and a group ID that are not those of the test.
const stranger = 12345

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func needRoot(t *testing.T) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
}

func wantFile(t *testing.T, path, content string, mode fs.FileMode) {
	t.Helper()
	info, err := os.Lstat(path)
	must(t, err)
	got, err := os.ReadFile(path)
	must(t, err)
	if string(got) != content || info.Mode() != mode {
		t.Errorf("%s has %q and mode %v, want %q and %v", path, got, info.Mode(), content, mode)
	}
}

func wantEntries(t *testing.T, dir string, count int) {
	t.Helper()
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != count {
		t.Errorf("%s has %v (%v), want %d entries", dir, entries, err, count)
	}
}

func ownerOf(t *testing.T, path string) safefile.Owner {
	t.Helper()
	info, err := os.Stat(path)
	must(t, err)
	stat := info.Sys().(*syscall.Stat_t)
	return safefile.Owner{UID: int(stat.Uid), GID: int(stat.Gid)}
}

// TestWrite_IfExists ensures that each policy treats an existing file, and a link to it, as documented.
func TestWrite_IfExists(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("real", 0o700), os.Symlink("real", "dir"), os.Symlink("../dir/file", "real/link"))

	must(t, safefile.Write("dir/link", []byte("1"), safefile.Options{Mode: 0o664}))
	wantFile(t, "real/file", "1", 0o664)
	must(t, safefile.Write("dir/link", []byte("2"), safefile.Options{}))
	wantFile(t, "real/file", "2", 0o664)

	for _, path := range []string{"dir/link", "dir/file"} {
		if err := safefile.Write(path, []byte("3"), safefile.Options{IfExists: safefile.Fail}); !errors.Is(err, fs.ErrExist) {
			t.Errorf("%s: %v", path, err)
		}
	}
	must(t, safefile.Write("dir/link", []byte("4"), safefile.Options{IfExists: safefile.Overwrite}))
	wantFile(t, "real/link", "4", 0o600)
	wantFile(t, "real/file", "2", 0o664)
	wantEntries(t, "real", 2)
}

// TestWrite_Options ensures that a new file takes its permissions from a model, gets its time, and displaces a leftover.
func TestWrite_Options(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("model", nil, 0o600), os.Chmod("model", 0o646), os.Symlink("model", "leftover"))
	modified := time.Unix(1e9, 5)
	must(t, safefile.Write("file", []byte("1"), safefile.Options{Like: "model", ModTime: modified, TempName: "leftover"}))
	wantFile(t, "file", "1", 0o646)
	wantFile(t, "model", "", 0o646)
	wantEntries(t, ".", 2)
	if info, err := os.Stat("file"); err != nil || info.ModTime().Unix() != modified.Unix() {
		t.Errorf("the file is %v (%v)", info, err)
	}
}

// TestWrite_Refused ensures that a path which cannot be a regular file gives an error, and leaves nothing behind.
func TestWrite_Refused(t *testing.T) {
	t.Chdir(t.TempDir())
	must(t, os.Mkdir("dir", 0o700), unix.Mkfifo("pipe", 0o600), os.Symlink("loop", "loop"), os.WriteFile("file", nil, 0o600))
	for path, want := range map[string]error{
		"":        fs.ErrNotExist,
		"none/x":  fs.ErrNotExist,
		"none/":   fs.ErrNotExist,
		"dir":     safefile.ErrNotRegular,
		"dir/":    safefile.ErrNotRegular,
		"/":       safefile.ErrNotRegular,
		"pipe":    safefile.ErrNotRegular,
		"loop":    unix.ELOOP,
		"loop/x":  unix.ELOOP,
		"file/x":  unix.ENOTDIR,
		"file/..": unix.ENOTDIR,
	} {
		if err := safefile.Write(path, nil, safefile.Options{}); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", path, err, want)
		}
	}
	wantEntries(t, ".", 4)
}

// TestWrite_FullDisk ensures that the previous file survives, and that the temporary one does not.
func TestWrite_FullDisk(t *testing.T) {
	dir := testkit.SmallDisk(t, 64<<10)
	path := filepath.Join(dir, "file")
	must(t, safefile.Write(path, []byte("previous"), safefile.Options{}))
	if err := safefile.Write(path, make([]byte, 1<<20), safefile.Options{}); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("got %v", err)
	}
	wantFile(t, path, "previous", 0o600)
	wantEntries(t, dir, 1)
}

// aclForStranger returns an ACL, in the kernel's encoding, that lets the stranger read.
func aclForStranger(t *testing.T) []byte {
	type entry struct {
		Tag, Permissions uint16
		ID               uint32
	}
	const version, owner, user, group, mask, others, noID = 2, 1, 2, 4, 16, 32, 1<<32 - 1
	entries := []entry{{owner, 6, noID}, {user, 4, stranger}, {group, 0, noID}, {mask, 4, noID}, {others, 0, noID}}
	acl, err := binary.Append(binary.LittleEndian.AppendUint32(nil, version), binary.LittleEndian, entries)
	must(t, err)
	return acl
}

// TestWrite_KeepsAttributes ensures that a file keeps its ACL and its label, and does not gain the default ACL of its directory.
func TestWrite_KeepsAttributes(t *testing.T) {
	const access = "system.posix_acl_access"
	for _, test := range []struct {
		name, path, attribute string
		value                 []byte
		compared              string
	}{
		{name: "ACL", path: "file", attribute: access, value: aclForStranger(t), compared: access},
		{name: "default ACL", path: ".", attribute: "system.posix_acl_default", value: aclForStranger(t), compared: access},
		{name: "label", path: "file", attribute: "security.selinux", value: []byte("system_u:object_r:etc_t:s0\x00"), compared: "security.selinux"},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			must(t, os.WriteFile("file", nil, 0o640))
			if err := unix.Setxattr(test.path, test.attribute, test.value, 0); err != nil {
				t.Skipf("this user or file system cannot set %s: %v", test.attribute, err)
			}
			read := func() []byte {
				value := make([]byte, 256)
				unix.Getxattr("file", test.compared, value) // A missing attribute leaves the zeros.
				return value
			}
			before := read()
			must(t, safefile.Write("file", []byte("1"), safefile.Options{}))
			if after := read(); !bytes.Equal(before, after) {
				t.Errorf("%s was %q, and is %q", test.compared, before, after)
			}
		})
	}
}

// TestWrite_Owner ensures that root keeps the owner of a file, except of one that a stranger has put into a public directory.
func TestWrite_Owner(t *testing.T) {
	needRoot(t)
	t.Chdir(t.TempDir())
	must(t, os.WriteFile("file", nil, 0o600), os.Chown("file", stranger, stranger), os.Chmod("file", 0o644))
	must(t, safefile.Write("file", []byte("1"), safefile.Options{}))
	if got := ownerOf(t, "file"); got != (safefile.Owner{UID: stranger, GID: stranger}) {
		t.Errorf("the owner is %v", got)
	}

	must(t, os.Chmod(".", 0o777|fs.ModeSticky), unix.Mkfifo("pipe", 0o666), os.Chown("pipe", stranger, stranger))
	must(t, safefile.Write("file", []byte("2"), safefile.Options{}))
	wantFile(t, "file", "2", 0o600)
	if got := ownerOf(t, "file"); got.UID != 0 {
		t.Errorf("in a public directory, the owner is %v", got)
	}
	reader, err := os.OpenFile("pipe", os.O_RDONLY|unix.O_NONBLOCK, 0)
	must(t, err)
	defer reader.Close()
	if _, err := safefile.OpenStream(t.Context(), "pipe"); err == nil {
		t.Error("the stranger's pipe was opened")
	}
}

// TestLinks_Root ensures that root follows only the links that nobody else could have placed, in any part of a path.
func TestLinks_Root(t *testing.T) {
	needRoot(t)
	for _, test := range []struct {
		name                string
		linkOwner, dirOwner int
		dirMode             fs.FileMode
		isFollowed          bool
	}{
		{name: "root's", dirMode: 0o755, isFollowed: true},
		{name: "root's in a sticky directory", dirMode: 0o777 | fs.ModeSticky, isFollowed: true},
		{name: "a stranger's", linkOwner: stranger, dirMode: 0o777 | fs.ModeSticky},
		{name: "in a stranger's directory", dirOwner: stranger, dirMode: 0o755},
		{name: "in a directory of a group", dirMode: 0o775},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			must(t, os.Mkdir("etc", 0o700), os.Mkdir("dir", 0o700), os.Symlink("dir/file", "chain"))
			must(t, os.Symlink("../etc/file", "dir/file"), os.Lchown("dir/file", test.linkOwner, 0))
			must(t, os.Symlink("../etc", "dir/etc"), os.Lchown("dir/etc", test.linkOwner, 0))
			must(t, os.Chown("dir", test.dirOwner, 0), os.Chmod("dir", test.dirMode))
			for _, path := range []string{"dir/file", "dir/etc/file", "chain"} {
				must(t, os.WriteFile("etc/file", []byte("previous"), 0o600))
				_, streamErr := safefile.OpenStream(t.Context(), path)
				writeErr := safefile.Write(path, []byte("new"), safefile.Options{})
				if test.isFollowed {
					must(t, writeErr)
					wantFile(t, "etc/file", "new", 0o600)
					continue
				}
				for _, err := range []error{streamErr, writeErr, safefile.Remove(path)} {
					if _, ok := errors.AsType[*safefile.LinkError](err); !ok {
						t.Errorf("%s: got %v", path, err)
					}
				}
				wantFile(t, "etc/file", "previous", 0o600)
			}
		})
	}
}

// TestOpenStream_Descriptor ensures that a link like /dev/stdout continues where the descriptor is, even in a regular file.
func TestOpenStream_Descriptor(t *testing.T) {
	t.Chdir(t.TempDir())
	redirected, err := os.OpenFile("file", os.O_WRONLY|os.O_CREATE, 0o600)
	must(t, err)
	defer redirected.Close()
	must(t, os.Symlink("/proc/self/fd", "fd"), os.Symlink(fmt.Sprint("fd/", redirected.Fd()), "stdout"))

	fmt.Fprint(redirected, "a")
	stream, err := safefile.OpenStream(t.Context(), "stdout")
	must(t, err)
	fmt.Fprint(stream, "b")
	must(t, stream.Close())
	fmt.Fprint(redirected, "c")
	wantFile(t, "file", "abc", 0o600)

	for _, path := range []string{"file", "none"} {
		if _, err := safefile.OpenStream(t.Context(), path); !errors.Is(err, safefile.ErrNotStream) {
			t.Errorf("%s: got %v", path, err)
		}
	}
}

// TestOpenStream_Pipe ensures that the wait for a reader ends with the context, or when a reader comes.
func TestOpenStream_Pipe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pipe")
	must(t, unix.Mkfifo(path, 0o600))
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := safefile.OpenStream(ended, path); !errors.Is(err, context.Canceled) {
		t.Errorf("without a reader: %v", err)
	}

	received := make(chan []byte)
	go func() {
		content, _ := os.ReadFile(path)
		received <- content
	}()
	stream, err := safefile.OpenStream(t.Context(), path)
	must(t, err)
	sent := bytes.Repeat([]byte("x"), 1<<20)
	_, err = io.Copy(stream, bytes.NewReader(sent))
	must(t, err, stream.Close())
	if got := <-received; !bytes.Equal(got, sent) {
		t.Errorf("received %d of %d bytes", len(got), len(sent))
	}
}

// TestWrite_WithoutChown ensures that root without the right to chown replaces another user's file only if it may take it over.
func TestWrite_WithoutChown(t *testing.T) {
	needRoot(t)
	path := t.TempDir() + "/file"
	must(t, os.WriteFile(path, []byte("old"), 0o600), os.Chown(path, stranger, stranger), os.Chmod(path, 0o640))

	// Capabilities belong to a thread. This one ends with the test, because it is never unlocked.
	runtime.LockOSThread()
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var capabilities [2]unix.CapUserData
	must(t, unix.Capget(&header, &capabilities[0]))
	capabilities[0].Effective &^= 1 << unix.CAP_CHOWN
	must(t, unix.Capset(&header, &capabilities[0]))

	if err := safefile.Write(path, []byte("new"), safefile.Options{}); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a daemon would lose its file: %v", err)
	}
	wantFile(t, path, "old", 0o640)
	must(t, safefile.Write(path, []byte("new"), safefile.Options{MayTakeOver: true}))
	wantFile(t, path, "new", 0o600)
}
