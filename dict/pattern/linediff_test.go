package pattern

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
)

// keptLines returns the lines that a diff does not mention. It fails the test unless they are the same in both texts.
func keptLines(t *testing.T, oldLines, newLines []string) []string {
	t.Helper()
	keptOld := slices.Clone(oldLines)
	keptNew := slices.Clone(newLines)
	for _, change := range slices.Backward(DiffLines(oldLines, newLines)) {
		if change.Added {
			keptNew = slices.Delete(keptNew, change.Number-1, change.Number)
		} else {
			keptOld = slices.Delete(keptOld, change.Number-1, change.Number)
		}
	}
	if !slices.Equal(keptOld, keptNew) {
		t.Fatalf("the diff keeps %.20v of the old text and %.20v of the new one", keptOld, keptNew)
	}
	return keptOld
}

func TestDiffLines_KeepsAsManyLinesAsPossible(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	randomText := func() []string {
		lines := make([]string, random.IntN(12))
		for i := range lines {
			lines[i] = fmt.Sprint(random.IntN(4))
		}
		return lines
	}
	for range 1000 {
		oldLines := randomText()
		newLines := randomText()
		if kept := keptLines(t, oldLines, newLines); len(kept) != commonSubsequenceLengths(oldLines, newLines)[0][0] {
			t.Fatalf("the diff of %v and %v keeps only %v", oldLines, newLines, kept)
		}
	}
}

func TestDiffLines_LongTextChangedAtBothEnds(t *testing.T) {
	oldLines := make([]string, 100_000)
	for i := range oldLines {
		oldLines[i] = fmt.Sprint("rule ", i)
	}
	newLines := slices.Concat([]string{"first"}, oldLines[:500], oldLines[501:], []string{"last"})
	if kept := keptLines(t, oldLines, newLines); len(kept) != len(oldLines)-1 {
		t.Errorf("the diff keeps %d of %d lines, want all but one", len(kept), len(oldLines))
	}
}

func TestRestoreNetwork(t *testing.T) {
	const (
		before = "10.0.0.0/8 OK\n"
		rule   = "192.0.2.0/24\tREJECT\n"
		after  = "192.0.0.0/16 OK\n"
		other  = "172.16.0.0/12 OK\n"
	)
	for name, test := range map[string]struct{ text, earlier, want string }{
		"nothing else has changed":   {text: before + after, earlier: before + rule + after, want: before + rule + after},
		"a rule was added before":    {text: other + before + after, earlier: before + rule + after, want: other + before + rule + after},
		"a rule was removed before":  {text: after + other, earlier: before + rule + after, want: rule + after + other},
		"the result was changed":     {text: other + "192.0.2.0/24 OK\n", earlier: rule, want: other + rule},
		"the earlier text lacked it": {text: other + rule, earlier: before, want: other},
	} {
		got, ok := RestoreNetwork([]byte(test.text), []byte(test.earlier), netip.MustParsePrefix("192.0.2.0/24"))
		if !ok || string(got) != test.want {
			t.Errorf("%s: got %q, %v; want %q", name, got, ok, test.want)
		}
	}
}
