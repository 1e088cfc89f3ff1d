package chaos

import (
	"errors"
	"io/fs"
	"os"
	"testing"

	"postraft/cmd/internal/kit"
)

// mountedDisk returns a disk in a sandbox of its own, which lasts until the test ends.
func mountedDisk(t *testing.T) *disk {
	t.Helper()
	m, _ := findMeans()
	if !m.disks {
		t.Skip("no FUSE file systems in namespaces of its own")
	}
	k, err := kit.NewIsolatedThread()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	d, err := newDisk(k, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { d.unmount() })
	return d
}

// TestDisk_PowerCut ensures that a power cut removes what was not fsynced, and nothing else. Otherwise the test disk would cause
// violations that are no faults of the agent.
func TestDisk_PowerCut(t *testing.T) {
	d := mountedDisk(t)
	in := func(do func(root *os.Root) error) {
		t.Helper()
		if err := d.sandbox.Do(func() error {
			root, err := os.OpenRoot(d.dir)
			if err != nil {
				return err
			}
			defer root.Close()
			return do(root)
		}); err != nil {
			t.Fatal(err)
		}
	}
	write := func(root *os.Root, name, text string, sync bool) error {
		f, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o600)
		if err != nil {
			return err
		}
		_, err = f.WriteString(text)
		if sync {
			err = errors.Join(err, f.Sync())
		}
		return errors.Join(err, f.Close())
	}
	in(func(root *os.Root) error {
		dir, err := root.Open(".")
		if err != nil {
			return err
		}
		defer dir.Close()
		return errors.Join(
			write(root, "new", "new", true), root.Rename("new", "renamed, on disk"), dir.Sync(),
			write(root, "before", "text", true), root.Rename("before", "renamed, not on disk"),
			write(root, "renamed, on disk", "NEW and more", false),
		)
	})
	account, err := d.powerCut(keepingNothing())
	if err != nil {
		t.Fatal(err)
	}
	t.Log(account)
	in(func(root *os.Root) error {
		for name, want := range map[string]string{"renamed, on disk": "new", "before": "text"} {
			if got, err := root.ReadFile(name); err != nil || string(got) != want {
				t.Errorf("%s: %q %v, want %q", name, got, err, want)
			}
		}
		for _, name := range []string{"new", "renamed, not on disk"} {
			if _, err := root.Stat(name); !errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%s is there: %v", name, err)
			}
		}
		return nil
	})
}
