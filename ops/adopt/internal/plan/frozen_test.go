package plan

import (
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/api"
)

// TestRevert_FrozenFiles ensures that a revert names each file whose raft table a program keeps writing, and no other table.
func TestRevert_FrozenFiles(t *testing.T) {
	for name, test := range map[string]struct {
		originalType string
		watchers     []string
		source       string
		want         []string
	}{
		"maintained by people": {originalType: "hash"},
		"watched elsewhere":    {originalType: "hash", watchers: []string{"mx7"}, want: []string{"a watched file on mx7"}},
		"watched here too":     {originalType: "hash", watchers: []string{"mx1", "mx7"}},
		"watcher was reverted": {originalType: "hash", source: "watch_file:/srv/lists", want: []string{"the watched file /srv/lists"}},
		"synchronized":         {originalType: "hash", source: "command:/bin/lists", want: []string{"the source command:/bin/lists"}},
		"back to its database": {originalType: "mysql", source: "mysql:/lists.cf"},
	} {
		p, err := ForRevert(testRelay{}.host(t), Options{})
		adopttest.Must(t, err)
		p.Tables = []*Table{{RaftTable: "lists", Name: dict.Name{Type: test.originalType, Map: "/lists"}}}
		agent := &p.Observed.Agent
		agent.Status.Name = "mx1"
		agent.DataDir = t.TempDir()
		agent.Watchers = map[string][]string{"lists": test.watchers}
		agent.Sources = []api.SourceState{{Table: "lists", Source: test.source}}

		adopttest.WantLines(t, name, p.Wanted().Warnings, test.want...)
	}
}
