package source

import (
	"bytes"
	"context"
	"sync/atomic"

	"postraft/dict"
	"postraft/dict/budget"
)

// An addFunc takes one value of a key. The slices are valid only during the call.
type addFunc = func(key, value []byte) error

// A collector applies the settings that SQL and LDAP tables have in common to the rows of a server: domain, result_format and
// expansion_limit.
type collector struct {
	format    string
	domains   *domainList
	expansion *limit
	rows      *atomic.Int64
	store     addFunc
	memory    *budget.Reservation

	replacements map[string][]byte // final values by folded key; see replace
}

// collect reads all rows from the server, and returns the entries that they make.
func (f *file) collect(ctx context.Context, rows *atomic.Int64, find Finder) (*dict.Source, error) {
	c := &collector{
		format:       f.resultFormat(),
		domains:      f.newDomainList(),
		expansion:    f.newLimit("expansion_limit"),
		rows:         rows,
		memory:       f.memory,
		replacements: map[string][]byte{},
	}
	entries, err := dict.LoadRowsWithin(f.memory, func(store addFunc) error {
		c.store = store
		if f.kind == kindLDAP {
			return f.readLDAP(ctx, c)
		}
		return f.querySQL(ctx, f.settings["dump_query"], c.add)
	})
	if err != nil {
		return nil, err
	}
	if !c.domains.hasTables() && len(c.replacements) == 0 {
		return entries, nil
	}

	if c.domains.hasTables() {
		if err := c.domains.askTables(ctx, find, entries); err != nil {
			f.notice("domain has no effect: %v", err)
			c.domains = nil
		}
	}
	return c.revise(entries)
}

// add takes one row. It is an addFunc.
func (c *collector) add(key, value []byte) error {
	c.rows.Add(1)
	value, err := c.formatValue(key, value)
	if err != nil {
		return err
	}
	if len(value) > 0 {
		c.expansion.count(key)
	}
	// An empty row is passed on too, so that errors have the right row number.
	return c.store(key, value)
}

// replace overrides the values that have been added for a folded key.
func (c *collector) replace(key string, values [][]byte) error {
	var formatted [][]byte
	for _, value := range values {
		value, err := c.formatValue([]byte(key), value)
		if err != nil {
			return err
		}
		if len(value) > 0 {
			formatted = append(formatted, value)
		}
	}
	if len(formatted) > 0 {
		c.replacements[key] = bytes.Join(formatted, []byte(","))
	}
	return c.memory.Check(int64(len(c.replacements[key])))
}

// formatValue applies result_format. The result is empty if Postfix would not return the value for this key.
func (c *collector) formatValue(key, value []byte) ([]byte, error) {
	if len(key) == 0 || len(value) == 0 || !c.domains.allows(key) {
		return nil, nil
	}
	if c.format == "%s" {
		return value, nil
	}
	// Postfix folds the key before it queries the server.
	return expand(c.format, string(dict.Fold(key)), string(value))
}

// revise applies what is known only after the last row: the replacements, and the tables in the setting "domain".
func (c *collector) revise(entries *dict.Source) (*dict.Source, error) {
	return dict.LoadRowsWithin(c.memory, func(store addFunc) error {
		for key, value := range entries.All() {
			if !c.domains.allows(key) {
				continue
			}
			if replacement, ok := c.replacements[string(key)]; ok {
				value = replacement
			}
			if err := store(key, value); err != nil {
				return err
			}
		}
		return nil
	})
}
