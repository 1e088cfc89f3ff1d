package localtarget

import (
	"iter"
	"testing"
)

// TestNeedsRights ensures that each spelling of a command, a file and an :include: list is found, and that only /dev/null is exempt.
func TestNeedsRights(t *testing.T) {
	for value, want := range map[string]bool{
		"ann, bob@example.com":     false,
		"a/b@example.com":          false,
		"ann, /dev/null":           false,
		`"/dev/null"`:              false,
		"/dev/null, /var/mail/all": true,
		`"|/usr/bin/list post"`:    true,
		":INCLUDE:/etc/list":       true,
		`host!/var/mail/all`:       true,
		`@relay:/var/mail/all`:     true,
		"ann, ~/Maildir/":          true,
		`"~/my archive"`:           true,
		"a~/b@example.com":         false,
		`\/var/mail/all`:           true,
	} {
		if got := NeedsRights(value); got != want {
			t.Errorf("NeedsRights(%q) = %v", value, got)
		}
	}
	if !IsIn("/dev/null") {
		t.Error("IsIn overlooks /dev/null")
	}
}

// TestAreIntroduced ensures that only the first local target of a table counts.
func TestAreIntroduced(t *testing.T) {
	table := func(value string) iter.Seq2[[]byte, []byte] {
		return func(yield func(key, value []byte) bool) { yield([]byte("key"), []byte(value)) }
	}
	if !AreIntroduced(table("ann"), table("|post")) {
		t.Error("the first command is not reported")
	}
	if AreIntroduced(table("/var/mail/all"), table("|post")) || AreIntroduced(table("ann"), table("bob")) {
		t.Error("a change without a first local target is reported")
	}
}
