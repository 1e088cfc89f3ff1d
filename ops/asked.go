package ops

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/ops/tables"
	"postraft/proxy"
)

// missingWarningTime is how long the warnings mention a table that does not exist after the last request of Postfix for it.
const missingWarningTime = time.Hour

// AddProxymap adds the statistics of the proxymap server to the status. It warns of tables that Postfix asks for and that do not
// exist, and says how to get each of them.
func (s *Status) AddProxymap(n tables.Node, counts proxy.Counts) {
	s.Proxymap = counts
	if !s.Ready { // the node may not know of a new table yet
		return
	}
	asked := map[string]time.Time{}
	for _, service := range counts.Services {
		for _, t := range service.Tables {
			if t.Name != "" && t.Asked.After(asked[t.Name]) {
				asked[t.Name] = t.Asked
			}
		}
	}
	state := n.FSM().State()
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		if _, exists := state.Table(name); exists || time.Since(asked[name]) > missingWarningTime {
			continue
		}
		s.Missing = append(s.Missing, name)
		s.Warnings = append(s.Warnings, fmt.Sprintf("Postfix asks for table %s, which does not exist, and defers mail (last at %s); %s",
			name, asked[name].Format(time.TimeOnly), howToGet(n, name)))
	}
}

// howToGet says how an operator gets a table that does not exist: back, if the node remembers it.
func howToGet(n tables.Node, name string) string {
	state, history := n.FSM().State(), n.FSM().History()
	if now := history.RenamedTo(state, name); now != "" {
		return fmt.Sprintf("it was renamed: write proxy:%s:%s in main.cf, or run: postraft table rename %s %s",
			dict.RaftType, now, now, name)
	}
	if versions, _ := history.Versions(state, name); len(versions) > 0 {
		dropped := versions[len(versions)-1].Before
		return fmt.Sprintf("bring it back with: postraft table restore %s --at-version %d", name, dropped.Version)
	}
	return fmt.Sprintf("correct its name in main.cf, or make it with: postraft table import %s FILE", name)
}

// TableUses are the services of Postfix that have asked for a table within the last day, on all relays. An agent knows of the
// requests since its start.
type TableUses struct {
	Uses   []TableUse `json:"uses"`
	Silent []string   `json:"silent"` // names of the members that did not answer
}

// A TableUse is the last request of a service of Postfix for a table.
type TableUse struct {
	Node    string `json:"node"`
	Service string `json:"service"` // its name in master.cf
	Ago     int64  `json:"ago"`     // seconds since then
}

// UsesHere returns the uses of a table on one node, as JSON. It is the answer for cluster.TopicUses.
func UsesHere(node, table string, counts proxy.Counts) []byte {
	uses := []TableUse{}
	for _, service := range counts.Services {
		for _, t := range service.Tables {
			if ago := time.Since(t.Asked); t.Name == table && ago < dict.Day {
				uses = append(uses, TableUse{node, service.Name, int64(ago.Seconds())})
			}
		}
	}
	text, _ := json.Marshal(uses) // cannot fail
	return text
}

// tableUses asks all members who asks for a table.
func (s *Server) tableUses(c *call) (any, error) {
	all := TableUses{Uses: []TableUse{}, Silent: []string{}} // in JSON, an empty list is not null
	for _, reply := range s.Node.AskMembers(c.Context(), cluster.TopicUses, []byte(c.table)) {
		if !reply.Server {
			continue
		}
		if reply.Err != nil {
			all.Silent = append(all.Silent, reply.Name)
			continue
		}
		var uses []TableUse
		if err := json.Unmarshal(reply.Answer, &uses); err != nil {
			return nil, fmt.Errorf("read who asks for table %s: %w", c.table, err)
		}
		all.Uses = append(all.Uses, uses...)
	}
	return all, nil
}
