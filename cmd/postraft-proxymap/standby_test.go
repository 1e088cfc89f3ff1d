package main

import (
	"errors"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm/standby"
)

// TestStricterLimit ensures that neither the agent's max_staleness nor that of a table can lift the other.
func TestStricterLimit(t *testing.T) {
	for _, test := range []struct{ agent, table, want time.Duration }{
		{},
		{agent: time.Hour, want: time.Hour},
		{table: time.Hour, want: time.Hour},
		{agent: time.Hour, table: time.Minute, want: time.Minute},
		{agent: time.Minute, table: time.Hour, want: time.Minute},
	} {
		if got := stricterLimit(test.agent, test.table); got != test.want {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}

// TestCopyTable_Age ensures that a copy answers up to max_staleness, also if the clock was set back.
func TestCopyTable_Age(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		for age, want := range map[time.Duration]error{time.Hour: nil, time.Hour + 1: errTooOld, -time.Minute: nil, -2 * time.Hour: errTooOld} {
			table := &standbyTable{copy: &standby.Copy{}, maxAge: time.Hour}
			table.copy.Confirmed = time.Now().Add(-age)
			if err := table.check(); !errors.Is(err, want) {
				t.Errorf("at the age %v: got %v, want %v", age, err, want)
			}
		}
	})
}

// TestCopyTable_Unavailable ensures that every way of using a missing table is a temporary failure, and has no result.
func TestCopyTable_Unavailable(t *testing.T) {
	table := &standbyTable{unavailable: errNotInStandby}
	key := []byte("ann")
	expectRetry := func(operation string, found bool, err error) {
		if found || !errors.Is(err, dict.ErrRetry) {
			t.Errorf("%s: got %v, %v", operation, found, err)
		}
	}
	_, found, err := table.Lookup(key)
	expectRetry("lookup", found, err)
	_, found, err = table.LookupQuickly(key, 0)
	expectRetry("quick lookup", found, err)
	_, _, found, err = table.Next(nil)
	expectRetry("listing", found, err)
	found, err = table.Delete(t.Context(), key)
	expectRetry("deletion", found, err)
	found, err = table.DeleteIf(t.Context(), key, nil)
	expectRetry("conditional deletion", found, err)
}
