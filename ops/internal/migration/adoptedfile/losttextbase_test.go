package adoptedfile

import (
	"fmt"
	"testing"
)

// numberedEntries returns count entries such as " new0=1 new1=1".
func numberedEntries(prefix string, count int) string {
	var entries string
	for i := range count {
		entries += fmt.Sprintf(" %s%d=1", prefix, i)
	}
	return entries
}

// TestRecoverTextBase ensures that the digest alone tells new edits from an old difference, and that a failed search returns no guess.
func TestRecoverTextBase(t *testing.T) {
	const base = "ann=1 bob=1 desk=edda shop=1"
	for name, test := range map[string]struct {
		textBase, text string
		wantFound      bool
	}{
		"an addition after a forgotten one": {
			textBase:  base + " forgotten=1",
			text:      base + " forgotten=1 press=1",
			wantFound: true,
		},
		"every kind of change on both sides": {
			textBase:  "ann=1 bob=1 desk=olaf forgotten=1",
			text:      "ann=2 desk=olaf forgotten=1 press=1",
			wantFound: true,
		},
		"a large edit": {
			textBase:  "ann=1 bob=1 desk=olaf",
			text:      "ann=2 bob=1 desk=olaf" + numberedEntries("new", 1000),
			wantFound: true,
		},
		"a large old difference": {
			textBase:  "ann=1 bob=1 desk=olaf" + numberedEntries("old", 1000),
			text:      "ann=2 bob=1 desk=olaf press=1" + numberedEntries("old", 1000),
			wantFound: true,
		},
		"twelve keys on each side": {
			textBase:  base + numberedEntries("old", 12),
			text:      base + numberedEntries("old", 12) + numberedEntries("new", 12),
			wantFound: true,
		},
		"a hundred keys on each side": {
			textBase: base + numberedEntries("old", 100),
			text:     base + numberedEntries("old", 100) + numberedEntries("new", 100),
		},
		"an old difference that was edited again": {
			textBase: "ann=1 bob=1 desk=olaf",
			text:     "ann=2 bob=1 desk=pia press=1",
		},
	} {
		edit := Edit{Base: pairs(base), File: pairs(test.text)}
		digest := pairs(test.textBase).Digest()
		got := edit.RecoverTextBase(digest.String())
		if found := got != nil; found != test.wantFound {
			t.Errorf("%s: found a text base: %v, want %v", name, found, test.wantFound)
		}
		if got != nil && got.Digest() != digest {
			t.Errorf("%s: got %q, want %s", name, linesOf(got), test.textBase)
		}
	}
}
