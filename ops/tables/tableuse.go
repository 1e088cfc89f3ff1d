package tables

// This file decides whether a table is the cache of a Postfix daemon, such as verify(8) or postscreen(8). Restores, undo and the history
// treat such a table specially, because Postfix rewrites it all the time, and can fill it again.
//
// Whether the entries of a table disappear by themselves is another question, which dict.Settings.IsCache answers. For example, a block
// list with expire-after loses its entries, but it is no cache of Postfix.

import (
	"postraft/dict"
	"postraft/fsm"
)

// A TableUse says what Postfix does with a table, according to main.cf and master.cf on the relays.
type TableUse int

// The uses.
const (
	UnknownUse TableUse = iota // no relay is known to use it
	CacheUse                   // the relays use it only as the cache of a daemon
	MailUse                    // its entries decide about mail on at least one relay
)

// IsPostfixCache reports whether a table with this use and the given settings is the cache of a Postfix daemon. The settings decide only if
// the use is unknown, because a table that postmap(1) has created can have the same ones as a cache.
func (u TableUse) IsPostfixCache(settings dict.Settings) bool {
	if u == UnknownUse {
		return settings.IsPostfixCache()
	}
	return u == CacheUse
}

func (p *Plan) tableUse(name string) TableUse {
	if p.useOf == nil {
		return UnknownUse
	}
	return p.useOf(name)
}

// isPostfixCache applies TableUse.IsPostfixCache to one version of a table. It is false for nil.
func (p *Plan) isPostfixCache(name string, table *fsm.Table) bool {
	return table != nil && p.tableUse(name).IsPostfixCache(table.Settings)
}
