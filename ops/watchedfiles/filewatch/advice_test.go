package filewatch

import (
	"io/fs"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/source/filestate"
)

// TestUnreadableError_LastingRemedy ensures that the advice for a private cdb table names its text, from which postmap(1) takes the
// permissions of each new database.
func TestUnreadableError_LastingRemedy(t *testing.T) {
	for path, want := range map[string]string{
		"cdb:/panel/boxes":  "give the text /panel/boxes the group",
		"hash:/panel/boxes": "let the deployment give the file the group",
		"/panel/boxes":      "let the deployment give the file the group",
	} {
		watcher := Watcher{Table: "boxes", Path: path, current: filestate.Poll{IsPublished: true}}
		if advice := api.Classify(watcher.unreadableError(fs.ErrPermission)).Next; !strings.Contains(advice, want) {
			t.Errorf("the advice for %s lacks %q: %s", path, want, advice)
		}
	}
}
