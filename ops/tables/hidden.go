package tables

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
)

// reportHidden adds the hidden changes of an existing table to Result.Applied. dated has the temporary values of the file.
func (p *Plan) reportHidden(table *TableChange, base appliedFile, dated map[string]dict.Item) {
	after := table.After()
	if after.TemporaryLen() == 0 {
		return
	}
	var hides map[string]bool
	if after.Type == dict.TypeCIDR {
		hides = coveringNetworks(after, table.changes)
	} else {
		hides = p.coveringKeys(table.Name, after, base, dated)
	}

	applied := &p.result.Applied
	for key, item := range after.TemporaryItems() {
		if !hides[string(key)] || !item.Expires.After(p.now) {
			continue
		}
		if len(applied.Hidden) == maxListed {
			applied.MoreHidden++
			continue
		}
		applied.Hidden = append(applied.Hidden, HiddenChange{
			Table:   table.Name,
			Key:     string(key),
			Value:   string(item.Temporary.Value),
			Expires: item.Expires,
		})
	}
}

// coveringKeys returns the keys of a hash table that the file has changed, but whose temporary value gives lookups another answer.
func (p *Plan) coveringKeys(name string, after *fsm.Table, base appliedFile, dated map[string]dict.Item) map[string]bool {
	before := p.Peek(name)
	revived := p.revivedRows(name)
	covering := map[string]bool{}
	for key, item := range after.TemporaryItems() {
		if dated[string(key)].IsTemporary() || changeset.SameValue(item.Permanent.Value, item.Temporary.Value) {
			continue // Lookups get what the file says.
		}
		_, wasDated := base.dated[string(key)] // Its row was deleted, but somebody has extended or replaced the value.
		isChanged := !changeset.SameValue(before.Item(key).Permanent.Value, item.Permanent.Value)
		if isChanged || wasDated || revived[string(key)] {
			covering[string(key)] = true
		}
	}
	return covering
}

// revivedRows returns the keys whose dated row an apply has ended, and which an undo or a restore has brought back. The base may no longer
// have those rows, so only the history tells them from the temporary values of others.
func (p *Plan) revivedRows(name string) map[string]bool {
	current := p.Peek(name)
	if current.Type != dict.TypeHash {
		return nil
	}
	revived := map[string]bool{}
	mayBeReverted := false
	records, _ := p.node.FSM().History().Records(p.state, name)
	for _, record := range slices.Backward(records) {
		mayBeReverted = mayBeReverted || record.Way == fsm.WayUndo || record.Way == fsm.WayRestore || record.Way == fsm.WaySnapshot
		if !mayBeReverted || record.Way != fsm.WayApply {
			continue
		}
		for change := range p.layerChanges(name, record) {
			if row := change.OldItem(); row.IsTemporary() && row.Equal(current.Item(change.Key).WithPermanent(nil)) {
				revived[string(change.Key)] = true
			}
		}
	}
	return revived
}

// coveringNetworks returns the temporary networks of a cidr table that contain the network of one of some changed lines.
func coveringNetworks(table *fsm.Table, lines iter.Seq[fsm.Change]) map[string]bool {
	keys := map[netip.Prefix]string{}
	prefixLengths := map[int]bool{}
	for key := range table.TemporaryItems() {
		network, _ := pattern.ParseNetwork(string(key)) // The state machine has verified it.
		keys[network] = string(key)
		prefixLengths[network.Bits()] = true
	}
	var changed []byte
	for line := range lines {
		changed = fmt.Appendf(changed, "%s\n%s\n", line.Old, line.New)
	}

	covering := map[string]bool{}
	for rule := range pattern.NetworkRules(changed) {
		for bits := range prefixLengths {
			key, found := keys[netip.PrefixFrom(rule.Network.Addr(), bits).Masked()]
			if found && bits <= rule.Network.Bits() {
				covering[key] = true
			}
		}
	}
	return covering
}
