package state

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/packedtest"
	"postraft/fsm/internal/table"
)

func newTable(typ string, entries map[string]string) *table.Table {
	return table.New(packedtest.Table(entries), typ, 1, dict.Settings{})
}

// TestEditor_Isolation ensures that no State changes once it exists, whatever the editor does afterwards.
func TestEditor_Isolation(t *testing.T) {
	a := newTable(dict.TypeHash, map[string]string{"k": "v"})
	first := New(1, 1, map[string]*table.Table{"a": a})
	e := Edit(first)
	e.Store("b", a)
	second := e.State(2, 1)
	e.Store("a", nil)
	e.Store("b", nil)
	for count, s := range []*State{e.State(3, 1), first, second} {
		if len(s.Tables()) != count || s.Size() != int64(count)*a.Size() {
			t.Errorf("state %d has %d bytes in %+v", s.Index, s.Size(), s.Tables())
		}
	}
}

// TestState_LookupAllocations ensures that a lookup in a hash table allocates nothing.
func TestState_LookupAllocations(t *testing.T) {
	s := New(1, 1, map[string]*table.Table{"t": newTable(dict.TypeHash, map[string]string{"k": "v"})})
	present := []byte("k")
	absent := []byte("other")
	allocations := testing.AllocsPerRun(10, func() {
		s.Lookup("t", present)
		s.Lookup("t", absent)
	})
	if allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

// TestState_LookupWithin ensures that a lookup with a budget neither compiles rules nor takes an expensive key for a miss.
func TestState_LookupWithin(t *testing.T) {
	s := New(1, 1, map[string]*table.Table{"headers": newTable(dict.TypePCRE, map[string]string{"00000001": "/spam/ REJECT"})})
	lookup := func(key string) (string, error) {
		value, _, err := s.LookupWithin("headers", []byte(key), 0, pattern.InlineBudget)
		return string(value), err
	}
	if _, err := lookup("spam"); !errors.Is(err, pattern.ErrOverBudget) {
		t.Errorf("before the rules are compiled: %v", err)
	}
	long := strings.Repeat("x", pattern.InlineBudget) + "spam"
	if value, _, err := s.Lookup("headers", []byte(long)); err != nil || string(value) != "REJECT" {
		t.Errorf("without a budget: %q, %v", value, err)
	}
	if value, err := lookup("spam"); err != nil || value != "REJECT" {
		t.Errorf("a short key: %q, %v", value, err)
	}
	if _, err := lookup(long); !errors.Is(err, pattern.ErrOverBudget) {
		t.Errorf("a long key: %v", err)
	}
}
