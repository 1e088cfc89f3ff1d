package screen

import "testing"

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
