package fsm

import (
	"errors"
	"testing"
)

// TestIfUnchanged ensures that the inner command is applied only if every listed table has the expected version.
func TestIfUnchanged(t *testing.T) {
	m := newMachine(t)
	m.create("read")
	m.create("written")
	read, _ := m.f.State().Table("read")
	put := func(value string, versions map[string]uint64) error {
		write := &Write{Ops: []Op{{Kind: OpUpdate, Table: "written", Key: []byte("k"), Value: []byte(value)}}}
		return m.do(Command{Body: &IfUnchanged{Versions: versions, Then: Nested{Body: write}}}).Err()
	}

	if err := put("first", map[string]uint64{"read": read.Version, "absent": 0}); err != nil {
		t.Fatal(err)
	}
	m.put("read", "k", "changed")
	for _, versions := range []map[string]uint64{{"read": read.Version}, {"read": 0}, {"absent": read.Version}} {
		if err := put("second", versions); !errors.Is(err, ErrVersionMismatch) {
			t.Errorf("versions %v: got %v, want a version mismatch", versions, err)
		}
	}
	m.want("written", "k", "first")
}

// TestIfUnchanged_UnreadableInner ensures that a node stops at an inner command that it cannot apply.
func TestIfUnchanged_UnreadableInner(t *testing.T) {
	for _, inner := range []Body{&Create{Table: "t", Type: "future"}, &IfUnchanged{}} {
		entry := EncodeCommand(&Command{Body: &IfUnchanged{Then: Nested{Body: inner}}})
		if err := CheckCommand(entry); !errors.Is(err, ErrUnreadable) {
			t.Errorf("%T: got %v, want ErrUnreadable", inner, err)
		}
	}
}
