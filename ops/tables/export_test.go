package tables

import (
	"context"
	"time"

	"postraft/cluster"
)

// TellTime advances the clock of a table by passed, and returns the moment from which the next step is measured.
func TellTime(ctx context.Context, node *cluster.Node, table string, passed time.Duration) time.Time {
	t, _ := node.FSM().State().Table(table)
	reading := clockReading{clock: t.Clock(), since: time.Now().Add(-passed)}
	m := &maintainer{node: node, clocks: map[string]clockReading{table: reading}}
	m.expireTable(ctx, table, t, reading)
	return m.clocks[table].since
}
