package adoptedfile

import (
	"errors"
	"os"
	"testing"

	"postraft/ops/host/acl"
)

// TestCheckOnlyRootWrites ensures that the owner and the mode count, of a file, of its directories, and of the target of a link.
func TestCheckOnlyRootWrites(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can create files of two users")
	}
	groups, _ := os.ReadFile("/etc/group")
	users, _ := os.ReadFile("/etc/passwd")
	isGroupOfRootOnly := hasOnlyRoot(0, string(groups), string(users))
	grantWrite := func(dir string) error {
		file, err := os.Open(dir + "/real/file")
		if err != nil {
			return err
		}
		defer file.Close()
		const readAndWrite acl.Rights = 6
		if err := acl.Grant(file, acl.User(1), readAndWrite); err != nil {
			return file.Chmod(0o666) // The file system has no lists.
		}
		return nil
	}
	for name, test := range map[string]struct {
		change      func(dir string) error
		wantRefusal bool
	}{
		"only root":           {change: func(string) error { return nil }},
		"owner of the target": {change: func(dir string) error { return os.Chown(dir+"/real/file", 1, 0) }, wantRefusal: true},
		"root's own group":    {change: func(dir string) error { return os.Chmod(dir+"/real/file", 0o664) }, wantRefusal: !isGroupOfRootOnly},
		"group of the target": {
			change: func(dir string) error {
				return errors.Join(os.Chown(dir+"/real/file", 0, 1), os.Chmod(dir+"/real/file", 0o664))
			},
			wantRefusal: true,
		},
		"access control list": {change: grantWrite, wantRefusal: true},
		"target's directory":  {change: func(dir string) error { return os.Chown(dir+"/real", 1, 0) }, wantRefusal: true},
		"sticky directory":    {change: func(dir string) error { return os.Chmod(dir+"/etc", 0o777|os.ModeSticky) }, wantRefusal: true},
		"parent directory":    {change: func(dir string) error { return os.Chmod(dir, 0o777) }, wantRefusal: true},
		"sticky parent":       {change: func(dir string) error { return os.Chmod(dir, 0o777|os.ModeSticky) }},
	} {
		dir := t.TempDir()
		err := errors.Join(
			os.Mkdir(dir+"/etc", 0o755),
			os.Mkdir(dir+"/real", 0o755),
			os.WriteFile(dir+"/real/file", nil, 0o644),
			os.Symlink("../real/file", dir+"/etc/file"),
			test.change(dir))
		if err != nil {
			t.Fatal(err)
		}
		err = checkOnlyRootWrites(dir+"/etc/file", dir+"/etc/file.db")
		if errors.Is(err, errOtherWriters) != test.wantRefusal || !test.wantRefusal && err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestHasOnlyRoot ensures that a group counts as root's own only if it is listed, and has no other member in either way.
func TestHasOnlyRoot(t *testing.T) {
	const groups = "root:x:0:\nwheel:x:10:root\nadm:x:4:root,ann\nbob:x:1000:\n"
	const users = "root:x:0:0::/root:/bin/sh\nbob:x:1000:1000::/home/bob:/bin/sh\n"
	for gid, want := range map[uint32]bool{0: true, 10: true, 4: false, 1000: false, 5000: false} {
		if got := hasOnlyRoot(gid, groups, users); got != want {
			t.Errorf("group %d has only root: %t, want %t", gid, got, want)
		}
	}
}
