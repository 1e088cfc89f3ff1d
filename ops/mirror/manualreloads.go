package mirror

import (
	"fmt"
	"slices"
	"strings"

	"postraft/cluster/board"
	"postraft/ops/api"
)

// manualReloads is the subject under which a node lists the tables whose changes need "postfix reload" on its relay.
const manualReloads board.Subject = "manual-reloads"

// ManualReloads lets every node warn about a change that takes effect on some relay only when an operator reloads Postfix.
type ManualReloads struct {
	Board *board.Board
}

// Publish tells all nodes which tables take effect on this relay only when an operator reloads Postfix.
func (m ManualReloads) Publish(tables []string) {
	board.Post(m.Board, manualReloads, tables) // This type always encodes.
}

// Warnings warns about each of the changed tables that needs a reload of Postfix on some relay.
func (m ManualReloads) Warnings(changed ...string) []api.Warning {
	relays := map[string][]string{}
	for server, tables := range board.Posts[[]string](m.Board, manualReloads) {
		for _, table := range tables {
			relays[table] = append(relays[table], server.Name)
		}
	}

	var warnings []api.Warning
	for _, table := range changed {
		if names := slices.Compact(relays[table]); len(names) > 0 {
			warnings = append(warnings, api.Warning{
				Kind:  api.WarnReloadNeeded,
				Table: table,
				Nodes: names,
				Text:  fmt.Sprintf("the mirror of table %s takes effect on %s only after a reload of Postfix", table, strings.Join(names, ", ")),
			})
		}
	}
	return warnings
}
