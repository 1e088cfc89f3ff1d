package failover

import (
	"slices"
	"strings"
	"testing"
)

// policy states the action for every combination of facts. Unlike the cases of decide, its rows have no order: exactly one must match.
// A dash matches any value, and "!x" any but x. The server is "down" if it has failed, or has refused a migrated table. It is "empty" if it
// has found nothing in an emptied table, and "misconfigured" if it has refused a table with a copy. A deletion from an emptied table is no
// contradiction.
const policy = `
overridden  server          stand-in        behind  contradicted  deleted-domain  miss-checked  action
yes         -               -               -       -             -               -             useOverride
no          notAsked        -               -       -             -               -             askServer
no          found,notFound  -               -       -             -               -             useServer
no          misconfigured   -               -       -             -               -             useServer
no          down,empty      notAsked        -       -             -               -             askStandIn
no          down,empty      !notAsked       yes     -             -               -             deferBehind
no          empty           unusable        no      -             -               -             useServer
no          down            unusable        no      -             -               -             deferUnanswered
no          down,empty      failed          no      -             -               -             deferUnanswered
no          down,empty      found,notFound  no      yes           -               -             deferContradicted
no          down,empty      found           no      no            -               -             useStandIn
no          down,empty      notFound        no      no            no              yes           useStandIn
no          down,empty      notFound        no      no            no              no            deferUncheckedMiss
no          down,empty      notFound        no      no            yes             -             deferDeletedDomain`

// describe returns the facts in the words and the order of the policy's columns.
func describe(f facts) []string {
	outcomes := map[outcome]string{notAsked: "notAsked", found: "found", notFound: "notFound", failed: "failed", unusable: "unusable"}
	yesNo := map[bool]string{true: "yes", false: "no"}
	server := outcomes[f.server]
	switch {
	case f.server == notFound && f.isEmptied:
		server = "empty"
	case f.server == refused && f.kind == fallbackCopy:
		server = "misconfigured"
	case f.server == refused || f.server == failed:
		server = "down"
	}
	isContradicted := f.contradiction != uncontradicted
	if f.contradiction == deletedOnServer && f.isEmptied {
		isContradicted = false
	}
	return []string{
		yesNo[f.isOverridden], server, outcomes[f.standIn],
		yesNo[f.isBehind], yesNo[isContradicted], yesNo[f.isDeletedDomain], yesNo[f.isMissChecked],
	}
}

// vary returns each of the cases with each of the values in a field.
func vary[Case, T any](all []Case, field func(*Case) *T, values ...T) []Case {
	var varied []Case
	for _, f := range all {
		for _, value := range values {
			*field(&f) = value
			varied = append(varied, f)
		}
	}
	return varied
}

func allFacts() []facts {
	all := []facts{{kind: fallbackCopy}, {kind: migratedTable}}
	all = vary(all, func(f *facts) *bool { return &f.isOverridden }, false, true)
	all = vary(all, func(f *facts) *bool { return &f.isEmptied }, false, true)
	all = vary(all, func(f *facts) *bool { return &f.isBehind }, false, true)
	all = vary(all, func(f *facts) *outcome { return &f.server }, notAsked, found, notFound, failed, refused)
	all = vary(all, func(f *facts) *outcome { return &f.standIn }, notAsked, found, notFound, failed, unusable)
	all = vary(all, func(f *facts) *contradiction { return &f.contradiction }, uncontradicted, addedOnServer, changedOnServer, deletedOnServer)
	all = vary(all, func(f *facts) *bool { return &f.isDeletedDomain }, false, true)
	return vary(all, func(f *facts) *bool { return &f.isMissChecked }, false, true)
}

// TestDecide ensures that decide follows the policy for every combination of facts.
func TestDecide(t *testing.T) {
	names := map[action]string{
		askServer:          "askServer",
		askStandIn:         "askStandIn",
		useServer:          "useServer",
		useStandIn:         "useStandIn",
		useOverride:        "useOverride",
		deferBehind:        "deferBehind",
		deferUnanswered:    "deferUnanswered",
		deferContradicted:  "deferContradicted",
		deferDeletedDomain: "deferDeletedDomain",
		deferUncheckedMiss: "deferUncheckedMiss",
	}
	matches := func(cell, value string) bool {
		if excluded, isNegated := strings.CutPrefix(cell, "!"); isNegated {
			return value != excluded
		}
		return cell == "-" || slices.Contains(strings.Split(cell, ","), value)
	}
	rows := strings.Split(strings.TrimSpace(policy), "\n")[1:]
	for _, f := range allFacts() {
		values := describe(f)
		var want []string
		for _, row := range rows {
			cells := strings.Fields(row)
			if slices.EqualFunc(cells[:len(values)], values, matches) {
				want = append(want, cells[len(values)])
			}
		}
		if got := names[decide(f)]; len(want) != 1 || got != want[0] {
			t.Errorf("%v: got %s, but the policy says %v", values, got, want)
		}
	}
}
