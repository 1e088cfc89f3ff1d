package plan

import (
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestLacksPermission ensures that a table gets no proxy: prefix if proxymap(8) could not read its file.
func TestLacksPermission(t *testing.T) {
	account, err := user.Lookup("daemon")
	if err != nil || account.Gid == fmt.Sprint(os.Getegid()) {
		t.Skip("needs the account daemon as another user")
	}
	path := filepath.Join(t.TempDir(), "q.cf")
	if isUnreadableFor(path, account.Username) {
		t.Error("the mode of a missing file is an obstacle")
	}
	for mode, want := range map[os.FileMode]bool{0o600: true, 0o640: true, 0o604: false} {
		adopttest.Must(t, errors.Join(os.WriteFile(path, nil, mode), os.Chmod(path, mode)))
		if got := isUnreadableFor(path, account.Username); got != want {
			t.Errorf("%v: got %v", mode, got)
		}
	}
}
