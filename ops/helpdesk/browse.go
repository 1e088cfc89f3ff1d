package helpdesk

import (
	"context"

	"postraft/dict"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// Select returns the caller's entries that match a filter in the current version of a table.
func (d *Desk) Select(name string, filter listing.Filter) (listing.Selection, error) {
	if err := d.Require(auth.ReadTable, name); err != nil {
		return listing.Selection{}, err
	}
	state, err := d.node.State()
	if err != nil {
		return listing.Selection{}, err
	}
	table, exists := state.Table(name)
	if !exists {
		return listing.Selection{}, service.TableNotFound(name)
	}
	return listing.Select(d.node, name, table, filter), nil
}

// ItemsAt returns a function that looks up the caller's items in a table as it was at a raft index. ok is false if the history
// does not have that version.
func (d *Desk) ItemsAt(name string, index uint64) (lookUp func(key []byte) dict.Item, ok bool) {
	state := d.node.FSM().State()
	table, known := d.node.FSM().History().At(state, name, index)
	if !known || table == nil || index == 0 || index > state.Index {
		return nil, false
	}
	return func(key []byte) dict.Item {
		if !d.rights.CanSeeKey(name, key) || d.node.HidesPast(name, index) {
			return dict.Item{}
		}
		return table.Item(key)
	}, true
}

// IsDeployed reports whether "postraft apply" has deployed a table from a file, which usually comes from git.
func (d *Desk) IsDeployed(name string) bool {
	table, exists := d.node.FSM().State().Table(name)
	return exists && d.rights.CanSeeTable(name) && table.Base() != nil
}

// Settings returns the settings of a table. They are zero if it does not exist, or if the caller may not read it.
func (d *Desk) Settings(name string) dict.Settings {
	if !d.rights.CanSeeTable(name) {
		return dict.Settings{}
	}
	return d.node.SettingsOf(name)
}

// UsesOf returns the parameters and restrictions with which the relays name a table.
func (d *Desk) UsesOf(ctx context.Context, table string) []catalog.Use {
	if !d.rights.CanSeeTable(table) {
		return nil
	}
	return d.relays.View(ctx).Uses(table)
}

// Roles returns what the relays use each table for.
func (d *Desk) Roles(ctx context.Context) *site.Roles {
	return d.relays.View(ctx).Roles(d.node.FSM().State())
}
