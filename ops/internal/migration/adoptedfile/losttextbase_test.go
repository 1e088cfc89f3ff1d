package adoptedfile

import (
	"fmt"
	"testing"
)

// TestRecoverTextBase ensures that the digest alone tells new edits from an old difference, and that only additions count as new if it
// cannot.
func TestRecoverTextBase(t *testing.T) {
	const base = "ann=1 bob=1 desk=edda shop=1"
	var manyAliases string
	for i := range maxSearchedKeys {
		manyAliases += fmt.Sprintf(" new%d=1", i)
	}
	for name, test := range map[string]struct{ textBase, text, want string }{
		"an addition after a forgotten one": {
			textBase: base + " forgotten=1",
			text:     base + " forgotten=1 press=1",
			want:     base + " forgotten=1",
		},
		"every kind of change on both sides": {
			textBase: "ann=1 bob=1 desk=olaf forgotten=1",
			text:     "ann=2 desk=olaf forgotten=1 press=1",
			want:     "ann=1 bob=1 desk=olaf forgotten=1",
		},
		"an old difference that was edited again": {
			textBase: "ann=1 bob=1 desk=olaf",
			text:     "ann=2 bob=1 desk=pia press=1",
			want:     "ann=2 bob=1 desk=pia",
		},
		"too many differences": {
			textBase: "ann=1 bob=1 desk=olaf",
			text:     "ann=2 bob=1 desk=olaf" + manyAliases,
			want:     "ann=2 bob=1 desk=olaf",
		},
	} {
		edit := Edit{Base: pairs(base), File: pairs(test.text)}
		got := edit.RecoverTextBase(pairs(test.textBase).Digest().String())
		if got.Digest() != pairs(test.want).Digest() {
			t.Errorf("%s: got %q, want %s", name, linesOf(got), test.want)
		}
	}
}
