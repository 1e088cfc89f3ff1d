package screen

import (
	"strings"
	"testing"
)

// TestWrapSteps ensures that a line with a command has nothing else, and all of the command, however narrow the window is.
func TestWrapSteps(t *testing.T) {
	advice := `run "postraft adopt --apply --repair --keep --yes" there; then run: systemctl stop postraft && postraft recover; that is all`
	want := `do run:
     postraft adopt --apply --repair --keep --yes
   there; then run:
     systemctl stop postraft && postraft recover
   that is all`
	if got := wrapSteps("do ", advice, 30); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// TestWrap_KeepsCommandsWhole ensures that no line ends within a command with flags, whatever its arguments contain.
func TestWrap_KeepsCommandsWhole(t *testing.T) {
	for _, command := range []string{
		`postraft undo --index 7 --run-dir /tmp/trial/n1/run`,
		`postraft undo t 'it'\''s; see: postraft status' --run-dir /tmp/trial`,
		`/home/ann/bin/postraft undo --index 7 --run-dir /tmp/trial`,
		`'/home/ann/my src/postraft' undo --index 7 --run-dir /tmp/trial`,
	} {
		for _, text := range []string{command, "To undo: " + command, "it's gone; run: " + command + "; otherwise use --force"} {
			for width := 22; width < 120; width++ {
				for _, got := range []string{wrapMessage("", text, width), wrapHint(text, width)} {
					if !strings.Contains(got, command) || strings.Join(strings.Fields(got), " ") != text {
						t.Fatalf("in %d columns:\n%s", width, got)
					}
				}
			}
		}
	}
}
