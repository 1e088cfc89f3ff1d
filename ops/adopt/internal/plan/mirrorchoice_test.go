package plan

import (
	"fmt"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/internal/opstest"
)

// TestPlan_ChooseMirror ensures that a mirror neither reveals private aliases, nor changes the user of a command without consent.
func TestPlan_ChooseMirror(t *testing.T) {
	for _, test := range []struct {
		value     string
		only      []string
		isPrivate bool
		want      string
	}{
		{value: "ann, /dev/null", want: "becomes a"},
		{value: `ann, "|/bin/list post"`, want: "commands or files"},
		{value: "/var/archive", want: "commands or files"},
		{value: ":Include:/list", want: "commands or files"},
		{value: "|/bin/list", only: []string{"alias_maps"}, want: "commands or files"},
		{value: "|/bin/list", only: []string{"hash:/a"}, want: "becomes a"},
		{value: "ann", only: []string{"hash:/a"}, isPrivate: true, want: "is private"},
	} {
		p := mustPlanForApply(t, migratedHost(t, "", "alias_maps = hash:/a"), Options{Only: test.only})
		p.Tables[0].Source = &load.Source{All: opstest.Pairs("list", test.value), Aliases: true, Private: test.isPrivate}
		p.chooseMirror(p.Tables[0])
		adopttest.WantLines(t, test.value, outcomes(p), test.want)
		settings := fmt.Sprint(p.Wanted(p.Shared()).NewSettings)
		if (settings == "[{mirror aliases:a=hash:/m/a}]") != (test.want == "becomes a") {
			t.Errorf("%s: the new settings are %s", test.value, settings)
		}
	}
}

// TestPlan_ByHandInstead ensures that a preview reuses what it has loaded, and offers no commands for a table that needs a mirror.
func TestPlan_ByHandInstead(t *testing.T) {
	p := mustPlanForApply(t, migratedHost(t, "", "alias_maps = hash:/a", "virtual_alias_maps = hash:/loaded hash:/skipped"), Options{})
	p.byName["hash:/loaded"].State = Equal
	p.byName["hash:/skipped"].exclude("only --apply leaves it out", "")
	manual, pending, err := p.ByHandInstead()
	adopttest.Must(t, err)
	adopttest.WantLines(t, "by hand", outcomes(manual), "local(8) refuses", "becomes loaded", "becomes skipped")
	adopttest.WantLines(t, "pending", outcomes(pending), "becomes skipped")
	if manual.byName["hash:/loaded"].State != Equal {
		t.Error("the result of the comparison is lost")
	}
}
