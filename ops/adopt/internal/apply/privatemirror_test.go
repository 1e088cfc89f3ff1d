package apply

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/host/acl"
	"postraft/ops/opstest/hosttest"
)

// TestReadersOf ensures for every private mode that the mirror admits the group and Postfix's user only if they can read the original.
func TestReadersOf(t *testing.T) {
	const mailOwner = "daemon" // This user neither owns the file nor is in its group.
	path := filepath.Join(hosttest.ShortDir(t), "boxes")
	adopttest.Must(t, os.WriteFile(path, nil, 0o600))
	adopttest.Must(t, os.Chown(path, -1, os.Getgid()))
	for mode := range fs.FileMode(0o1000) {
		if mode&0o004 != 0 {
			continue
		}
		var want []acl.Grantee
		if mode&0o040 != 0 {
			want = append(want, acl.Group(uint32(os.Getgid())))
		}
		adopttest.Must(t, os.Chmod(path, mode))
		if got := readersOf(path, mailOwner); !slices.Equal(got, want) {
			t.Fatalf("mode %v: the readers are %v, want %v", mode, got, want)
		}
	}
}
