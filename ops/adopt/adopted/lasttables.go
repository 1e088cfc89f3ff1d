package adopted

// A migration may append an empty raft table, called a last table, to a parameter (see package stale):
//
//	relay_recipient_maps = proxy:raft:recipients, hash:/etc/postfix/lists, proxy:raft:last_relay_recipient
//
// A cluster that is rebuilt from an older snapshot lacks that table, so Postfix would defer mail. The restore cannot create it, because the
// relay that needs it may join only afterwards. So each agent creates the last tables of its own host.

import (
	"context"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/ops/relays/mta"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// CreateLastTables creates the last tables that Postfix on this host uses, and that the cluster lacks. Call it periodically: it does not
// report a failure, because the status warns of a table for as long as that is missing.
func (m *Monitor) CreateLastTables(ctx context.Context, writer *service.Service) {
	// An instance that cannot be read does not hide the others. "postraft check" reports its error.
	instances, _, _ := m.config.Postfix.LastGood(ctx, mta.InUse, nil)
	for _, instance := range instances {
		used := slices.Sorted(maps.Keys(instance.FirstParameters()))
		instance.Close()
		for _, name := range missingLastTables(used, m.config.Table) {
			create := &fsm.Create{Table: name, Type: dict.TypeHash}
			_, err := writer.Session(auth.Job()).AlterTable(ctx, create, service.WriteOptions{AcceptProblems: true})
			if err != nil {
				m.config.Logger.Debug("cannot create a missing last table", "table", name, "err", err)
				continue
			}
			m.config.Logger.Info("created an empty table that main.cf needs", "table", name)
		}
	}
}

// missingLastTables returns the missing last tables among the raft tables that an instance uses. table is Config.Table.
//
// The result is empty while none of the tables exists. The node is then still catching up, or its cluster is new and awaits a restore.
func missingLastTables(used []string, table func(name string) *fsm.Table) []string {
	var missing []string
	hasAnyTable := false
	for _, name := range used {
		if table(name) != nil {
			hasAnyTable = true
		} else if stale.IsLastTable(name) {
			missing = append(missing, name)
		}
	}
	if !hasAnyTable {
		return nil
	}
	return missing
}
