package rollout_test

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/adopt/internal/rollout"
)

// TestDisk_FailedWrite ensures that adopt leaves main.cf intact on a full disk, and behind a link that another user has placed.
func TestDisk_FailedWrite(t *testing.T) {
	for name, obstruct := range map[string]func(t *testing.T, link string){
		"full disk": func(t *testing.T, link string) {
			testkit.FillDisk(t, link+".ballast")
		},
		"link of another user": func(t *testing.T, link string) {
			if err := os.Lchown(link, 12345, 12345); err != nil {
				t.Skipf("needs root: %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			link := filepath.Join(testkit.SmallDisk(t, 64<<10), "main.cf")
			if err := errors.Join(os.WriteFile(link+".real", []byte("before"), 0o644), os.Symlink("main.cf.real", link)); err != nil {
				t.Fatal(err)
			}
			obstruct(t, link)
			disk := rollout.NewDisk(rollout.Files{link: []byte("before")})
			if err := disk.Write(rollout.Files{link: []byte("after")}); err == nil {
				t.Error("the write has succeeded")
			}
			if content, err := os.ReadFile(link); err != nil || string(content) != "before" {
				t.Errorf("main.cf has %q (%v)", content, err)
			}
		})
	}
}

// TestDisk_BindMount ensures that the error for a bind-mounted main.cf names that cause.
func TestDisk_BindMount(t *testing.T) {
	path := filepath.Join(t.TempDir(), "main.cf")
	if err := os.WriteFile(path, []byte("before"), 0o644); err != nil {
		t.Fatal(err)
	}

	// Only this thread sees the mount. It stays locked, so that it ends with the test.
	runtime.LockOSThread()
	if err := syscall.Unshare(syscall.CLONE_NEWNS); err != nil {
		t.Skipf("needs root: %v", err)
	}
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_PRIVATE, ""); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Mount(path, path, "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
	defer syscall.Unmount(path, syscall.MNT_DETACH)

	err := rollout.NewDisk(rollout.Files{path: []byte("before")}).Write(rollout.Files{path: []byte("after")})
	if err == nil || !strings.Contains(err.Error(), "bind-mounted") {
		t.Errorf("got %v", err)
	}
}
