package service

import (
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/tables"
)

// TestPlanHoliday_KeepsCopy ensures that the copy goes where the mail goes now, and that no recipient is named twice.
func TestPlanHoliday_KeepsCopy(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	for address, want := range map[string]string{
		"Ann@example.com":   "ann@example.com, bob@example.com",
		"erin@old.example":  "erin@example.com, bob@example.com",
		"sales@example.com": "ann@example.com, Bob@Example.com",
	} {
		holiday := Holiday{Table: "aliases", Address: address, To: "bob@example.com", KeepCopy: true}
		holiday.Details.Expires = time.Now().Add(time.Hour)
		if plan, err := s.PlanHoliday(t.Context(), holiday); err != nil || string(plan.Edits[0].Value) != want {
			t.Errorf("%s: got %+v, %v; want %s", address, plan.Edits, err, want)
		}
	}
}

// TestPlanRename_MovesWholeItem ensures that both values and the note move, and that no other entry is overwritten.
func TestPlanRename_MovesWholeItem(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	key := []byte("short@example.com")
	details := tables.Details{Note: new("holiday"), Expires: time.Now().Add(time.Hour)}
	s.must(s.Batch(t.Context(), []tables.Edit{{Table: "aliases", Key: key, Value: []byte("dave"), Details: details}}, WriteOptions{}))
	before := s.Item("aliases", key)

	if _, err := s.PlanRename(t.Context(), "aliases", key, []byte("Team@example.com")); !api.HasKind(err, api.Exists) {
		t.Errorf("to an existing key: %v", err)
	}
	plan, err := s.PlanRename(t.Context(), "aliases", key, []byte("Brief@example.com"))
	if err != nil {
		t.Fatal(err)
	}
	s.must(s.Batch(t.Context(), plan.Edits, WriteOptions{}))
	if after := s.Item("aliases", []byte("brief@example.com")); !after.Equal(before) || s.Item("aliases", key).Current().Value != nil {
		t.Errorf("%+v has become %+v", before, after)
	}
}

// TestPlanDomainRemoval_Delegates ensures that only a caller who can remove the domain itself ends its delegations.
func TestPlanDomainRemoval_Delegates(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	delegate := api.Token{Name: "owner", Domains: []string{"other.example"}, Tables: []string{"aliases"}}
	if _, err := s.CreateToken(t.Context(), delegate); err != nil {
		t.Fatal(err)
	}
	removal, err := s.PlanDomainRemoval(t.Context(), "other.example")
	if err != nil || len(removal.Edits) != 3 || len(removal.Delegates) != 1 || removal.StaysHosted {
		t.Errorf("for an operator: %+v, %v", removal, err)
	}
	removal, err = s.as(delegate).PlanDomainRemoval(t.Context(), "other.example")
	if err != nil || len(removal.Edits) != 1 || len(removal.Delegates) != 0 || !removal.StaysHosted {
		t.Errorf("for a delegate: %+v, %v", removal, err)
	}
}
