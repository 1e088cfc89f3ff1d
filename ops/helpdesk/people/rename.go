package people

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// This file plans the renaming of one table entry. If the alias sales@ becomes orders@, the settings for sales@ in other tables move too,
// such as a blind copy to an archive, or the rules that keep strangers from sales@example.com and from sales@old.example.

// PlanRename gives one entry another key, with its values, notes and expiry. The first edit of the plan adds the new key. Plan.Staying has
// the settings that the caller cannot move. To rename a person in all lists, use a NameChange.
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
	p := d.newPlanner()
	p.draft[at] = dict.Item{}
	p.moveSettings(oldName, newName)
	delete(p.draft, at) // The plan has that edit already.

	settings := p.finish()
	plan.Edits = append(plan.Edits, settings.Edits...)
	plan.Staying = settings.Staying
	plan.Intent = Intent{OldName: oldName, NewName: newName}
	return plan
}

// moveSettings gives a new name the settings of an old one whose entry is deleted in the draft. If the old address remains somebody's,
// they stay theirs. If it remains valid only through a catch-all, both names get them.
func (p *planner) moveSettings(from, to string) {
	var isInUse, isValid bool
	p.Batch(func() {
		hop := p.hop(p.draft.Current, from)
		isInUse = p.isInUse(p.draft.Current, hop)
		isValid = hop.Key != "" || hop.Mailbox != route.MailboxAbsent
	})
	if isInUse {
		return
	}
	for _, setting := range p.settingsToRename(from, to) {
		p.set(setting.renamed, setting.Item)
		isForAllDomains := mailaddr.Domain(setting.Key) == ""
		if !isValid && !isForAllDomains && p.Writable(setting.Table) {
			p.set(setting.Place, dict.Item{})
		}
	}
}

// A renamedSetting is an entry for an old name, with its place under the new name.
type renamedSetting struct {
	Entry
	renamed api.Place
}

// settingsToRename returns the settings of an old name that a new name lacks. Postfix applies them to the address as the client has sent
// it, so each alias domain has its own, and so has the key "board@", which access(5) applies in all domains.
func (p *planner) settingsToRename(from, to string) []renamedSetting {
	p.outsideAliases() // This also finds the alias domains in those tables.
	var settings []renamedSetting
	add := func(entries []Entry, newKey string) {
		for _, entry := range entries {
			renamed := api.Place{Table: entry.Table, Key: newKey}
			isTaken := slices.ContainsFunc(settings, func(other renamedSetting) bool { return other.renamed == renamed })
			if !isTaken && p.planned(renamed).Current().Value == nil {
				settings = append(settings, renamedSetting{Entry: entry, renamed: renamed})
			}
		}
	}
	add(p.settingsOf(from), to)
	for _, twin := range p.allAliasDomainForms(to) {
		// An address with an entry of its own is somebody else's, and no twin.
		oldTwin := mailaddr.LocalPart(from) + "@" + mailaddr.Domain(twin)
		isSomebodyElse := len(p.entriesOf(p.addressTables(), twin)) > 0
		if p.isGranted(twin) && !isSomebodyElse && slices.Contains(p.allAliasDomainForms(from), oldTwin) {
			add(p.entriesOf(p.settingTables(), oldTwin), twin)
		}
	}
	// The key for all domains also serves other people, so the new name gets entries for its own addresses instead.
	for _, address := range append([]string{to}, p.allAliasDomainForms(to)...) {
		if mailaddr.LocalPart(from) != mailaddr.LocalPart(to) && p.isGranted(address) {
			forAllDomains := p.entriesOf(p.tablesWhere(isAddressAccess), mailaddr.LocalPart(from)+"@")
			add(forAllDomains, address)
		}
	}
	return settings
}

// addressTables returns the tables whose entries make an address exist: those of aliases and of mailboxes.
func (d *Directory) addressTables() []string {
	return distinct(d.ListTables, d.mailboxTables())
}

// settingsOf returns the entries that say how the mail for or from an address is treated, such as its transport, blind copies, access
// rules and logins.
func (d *Directory) settingsOf(address string) []Entry {
	return d.entriesFor(d.settingTables(), address)
}

// settingTables returns the tables that can have such entries.
func (d *Directory) settingTables() []string {
	byAddress := []catalog.KeyForm{catalog.AddressKeys, catalog.RecipientKeys, catalog.SenderKeys, catalog.TransportKeys}
	keyedByAddress := d.tablesWhere(func(use catalog.Use) bool { return slices.Contains(byAddress, catalog.Of(use).Keys) })
	return without(keyedByAddress, d.addressTables())
}
