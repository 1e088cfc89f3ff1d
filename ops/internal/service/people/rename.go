package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/tables"
)

// This file plans the renaming of one table entry. If the alias sales@ becomes orders@, the entries for sales@ in other tables, such as a
// blind copy to an archive, are left as they are. The plan lists them, so that the operator can be told.

// PlanRename gives one entry another key, with its values, notes and expiry. The first edit of the plan adds the new key. Plan.Staying has
// the entries for the old address in tables that have none for the new one. To rename a person in all tables, use a NameChange.
func (d *Directory) PlanRename(at api.Place, newKey string) Plan {
	item := d.Item(at.Table, []byte(at.Key))
	plan := Plan{Edits: []tables.Edit{
		newEdit(api.Place{Table: at.Table, Key: newKey}, dict.Item{}, item),
		newEdit(at, item, dict.Item{}),
	}}
	if !slices.Contains(d.addressTables(), at.Table) {
		return plan
	}

	oldName := d.addressOf(at)
	newName := d.addressOf(api.Place{Table: at.Table, Key: newKey})
	if !isUserAddress(oldName) || !isUserAddress(newName) || strings.EqualFold(oldName, newName) {
		return plan
	}
	plan.Intent = Intent{OldName: oldName, NewName: newName}
	for _, setting := range d.settingsOf(oldName) {
		if len(d.entriesFor([]string{setting.Table}, newName)) == 0 {
			plan.Staying = append(plan.Staying, setting.Place)
		}
	}
	return plan
}

// addressTables returns the tables whose entries make an address exist: those of aliases and of mailboxes.
func (d *Directory) addressTables() []string {
	return distinct(d.ListTables, d.mailboxTables())
}

// settingsOf returns the entries that say how the mail for or from an address is treated, such as its transport, blind copies, access
// rules and logins.
func (d *Directory) settingsOf(address string) []Entry {
	byAddress := []catalog.KeyForm{catalog.AddressKeys, catalog.RecipientKeys, catalog.SenderKeys, catalog.TransportKeys}
	keyedByAddress := d.tablesWhere(func(use catalog.Use) bool { return slices.Contains(byAddress, catalog.Of(use).Keys) })
	return d.entriesFor(without(keyedByAddress, d.addressTables()), address)
}
