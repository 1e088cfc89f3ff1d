package mailflow_test

import (
	"reflect"
	"slices"
	"strconv"
	"testing"

	"postraft/ops/api"
	"postraft/ops/api/mailflow"
)

// TestDescribe ensures that a twin becomes a domain of its address, and that each recipient is listed under one period.
func TestDescribe(t *testing.T) {
	info := api.Effect{
		Address:     "info@example.com",
		Now:         api.Shift{Gains: []string{"bob", "carol"}, Loses: []string{"alice"}, Recipients: []string{"bob", "carol"}},
		AfterExpiry: &api.Shift{Gains: []string{"dave"}, Recipients: []string{"alice", "carol", "dave"}},
	}
	twin := api.Effect{Address: "info@example.net", SameAs: info.Address}

	addresses := mailflow.Describe([]api.Effect{twin, info})
	if len(addresses) != 1 || !slices.Equal(addresses[0].TwinDomains, []string{"example.net"}) {
		t.Fatalf("got %+v, want info@example.com with its twin", addresses)
	}
	for direction, want := range map[mailflow.Direction]map[mailflow.Period][]string{
		mailflow.Gain: {mailflow.Permanently: {"carol"}, mailflow.UntilExpiry: {"bob"}, mailflow.AfterExpiry: {"dave"}},
		mailflow.Loss: {mailflow.UntilExpiry: {"alice"}},
	} {
		if got := addresses[0].RecipientsByPeriod(direction); !reflect.DeepEqual(got, want) {
			t.Errorf("direction %d: got %v, want %v", direction, got, want)
		}
	}
}

// TestJoinNames ensures that only the names beyond the limit are counted.
func TestJoinNames(t *testing.T) {
	names := mailflow.RecipientNames([]string{"a", "b", "@c", "d"})
	for count, want := range []string{"", "a", "a and b", "a, b and the same name in c", "a, b, the same name in c and 1 more"} {
		if got := mailflow.JoinNames(names[:count], 3, strconv.Itoa); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
