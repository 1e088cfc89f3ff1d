package mirror

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"testing"

	"postraft/ops/host/acl"
)

// TestKeepGroupAccess ensures that the group of a mirror can read a successor that has another group, unless it could not before.
func TestKeepGroupAccess(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a file to any group")
	}
	member := &user.User{Uid: "54321", Gid: "54322"}
	for mode, wantAccess := range map[os.FileMode]bool{0o640: true, 0o600: false} {
		model := filepath.Join(t.TempDir(), "mirror")
		successor, err := os.OpenFile(model+".new", os.O_CREATE|os.O_WRONLY, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer successor.Close()
		if err := errors.Join(os.WriteFile(model, nil, 0o600), os.Chmod(model, mode), os.Chown(model, -1, 54322)); err != nil {
			t.Fatal(err)
		}
		if err := keepGroupAccess(successor, model); err != nil {
			t.Fatal(err)
		}
		if mayRead := acl.FindObstacle(successor.Name(), member) != successor.Name(); mayRead != wantAccess {
			t.Errorf("with the mode %o, the group may read: %v", mode, mayRead)
		}
	}
}
