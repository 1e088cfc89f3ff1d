package database

// A copy that is behind its server changes nothing while the server works, but defers mail in the next outage. The operator should learn
// of it before then. So this file adds a warning to the status, and corrects the forecast of what an outage would do.

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/proxy/copylag"
)

// copiesBehind returns the raft tables of the copies that are behind, sorted.
func (m *Manager) copiesBehind() []string {
	var behind []string
	for raftTable := range m.keeper.ServerTables() {
		if m.lags.Record(raftTable).IsBehind() {
			behind = append(behind, raftTable)
		}
	}
	slices.Sort(behind)
	return behind
}

// addLagWarnings adds a warning for each copy that is behind.
func (m *Manager) addLagWarnings(status *api.Status) {
	for _, raftTable := range m.copiesBehind() {
		status.AddWarning(m.lagWarning(raftTable))
	}
}

func (m *Manager) lagWarning(raftTable string) api.Warning {
	table := m.keeper.ServerTables()[raftTable]
	record := m.lags.Record(raftTable)
	warning := api.Warning{
		Kind:   api.WarnFallback,
		Table:  raftTable,
		Advice: "repair the syncs; then run: postraft source sync " + raftTable,
		Origin: api.Origin{Kind: api.OriginCopiesBehind},
		Impact: api.ImpactUnknown,
		Mail:   "mail that needs this table will be deferred if its server fails",
	}
	effect := "it will not answer in an outage"
	if record.Cause() == copylag.PrivilegeDenied {
		warning.Advice = "grant the privilege again; then run: postraft source sync " + raftTable
	}
	if record.Cause() == copylag.PrivilegeDenied || m.keeper.IsInOutage(table) {
		effect = "it does not answer, and mail is deferred"
		warning.Impact = api.ImpactDeferred
		warning.Mail = "mail that needs this table is deferred unless its server answers Postfix"
	}
	warning.Text = fmt.Sprintf("the copy of %s is behind its server, so %s: it was %s, and %s",
		table, effect, record.DescribeLastSync(), describeCause(record.Cause()))
	return warning
}

func describeCause(cause copylag.Cause) string {
	switch cause {
	case copylag.PrivilegeDenied:
		return "the server has since denied Postfix's account the privilege to read the table"
	case copylag.KeptAnswering:
		return "the server has kept answering since"
	default:
		return "the server has since given other answers"
	}
}

// lagObstacles returns an obstacle for each of some SQL or LDAP tables whose copy is behind. It names the table as main.cf does.
func (m *Manager) lagObstacles(tables []string) []api.Obstacle {
	var obstacles []api.Obstacle
	for _, raftTable := range m.copiesBehind() {
		table := m.keeper.ServerTables()[raftTable]
		if !slices.Contains(tables, table) {
			continue
		}
		if _, isMigrated := m.keeper.Originals()[raftTable]; isMigrated {
			table = dict.RaftType + ":" + raftTable
		}
		reason := "its copy is behind the server, and was " + m.lags.Record(raftTable).DescribeLastSync()
		obstacles = append(obstacles, api.Obstacle{Table: table, Reason: reason})
	}
	return obstacles
}
