package tablecf

// The setting "domain" limits the keys for which Postfix asks the server. It is a list of names, files with further items, and tables:
//
//	domain = !test.example.com, /etc/postfix/domains, hash:/etc/postfix/customers
//
// The first item that has a domain decides. A key without a local part or a domain is never asked. See db_common_check_domain in Postfix.

import (
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/mailaddr"
	"postraft/dict/maincf"
)

// MaxNesting ends a loop of files that include each other.
const MaxNesting = 10

// A Finder returns those of the keys that a Postfix table has. Its error names no key.
type Finder func(ctx context.Context, table string, keys []string) ([]string, error)

// Domains is the parsed setting "domain". A nil *Domains stands for a file without it, and allows all keys. It is not safe for concurrent
// use.
type Domains struct {
	names  map[string]domainItem // by folded name
	tables []domainItem          // in the order of the list

	verdicts map[string]bool // the domains that Resolve has decided
	folded   []byte          // a buffer
}

// A domainItem is a name or a table in the list.
type domainItem struct {
	allows       bool
	table        string // empty for a name
	tablesBefore int    // how many tables precede a name
}

// A listOrigin describes the text that has some items of the list.
type listOrigin struct {
	isNegated bool
	depth     int    // 0 for the setting itself
	untrusted string // the path of a file on the way here that another user can change, or ""
}

// ParseDomains returns the setting "domain" of a file, with the files that it names read in. It returns nil if there is no such setting.
func ParseDomains(file *File) (*Domains, error) {
	if file.Get("domain") == "" {
		return nil, nil
	}
	d := &Domains{
		names:    map[string]domainItem{},
		verdicts: map[string]bool{},
	}
	if err := d.addList(file.Get("domain"), listOrigin{}); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *Domains) addList(list string, origin listOrigin) error {
	for _, pattern := range maincf.ParseMatchList(list) {
		itemOrigin := origin
		itemOrigin.isNegated = origin.isNegated != pattern.IsNegated
		switch {
		case pattern.IsFile():
			if err := d.addFile(pattern.Text, itemOrigin); err != nil {
				return err
			}
		case pattern.IsTable() && origin.untrusted != "":
			return fmt.Errorf("%s names a table, although other users than root can change it: name the table in domain itself", origin.untrusted)
		case pattern.IsTable():
			d.tables = append(d.tables, domainItem{allows: !itemOrigin.isNegated, table: pattern.Text})
		default:
			d.addName(pattern.Text, itemOrigin)
		}
	}
	return nil
}

func (d *Domains) addName(name string, origin listOrigin) {
	name = string(dict.Fold([]byte(name)))
	if _, isKnown := d.names[name]; !isKnown {
		d.names[name] = domainItem{allows: !origin.isNegated, tablesBefore: len(d.tables)}
	}
}

// addFile adds the items of a file. The reader sends their names to the server, so another user must not be able to choose a private file.
func (d *Domains) addFile(path string, origin listOrigin) error {
	if origin.depth >= MaxNesting {
		return fmt.Errorf("%s includes itself", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}

	const readableByAll = 0o004
	isChosenByOthers := origin.untrusted != "" || !isTrustedPath(path) && !belongsToDirectoryOwner(path, info)
	if isChosenByOthers && info.Mode()&readableByAll == 0 {
		return fmt.Errorf("%s is private, and other users than root can choose it: make it readable by all, if it lists domains", path)
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return err
	}

	origin.depth++
	if !IsTrustedFile(path) {
		origin.untrusted = path
	}
	return d.addList(string(text), origin)
}

// HasTables reports whether the list has tables, whose domains cannot be listed.
func (d *Domains) HasTables() bool {
	return d != nil && len(d.tables) > 0
}

// AllowedNames returns the domains that the list allows by name, sorted.
func (d *Domains) AllowedNames() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.names)), func(name string) bool { return !d.names[name].allows })
}

// MayAllow reports whether Postfix may ask the server for a key. With tables, that is true for all keys, and only Allows can tell.
func (d *Domains) MayAllow(key []byte) bool {
	return d == nil || d.HasTables() || d.Allows(key)
}

// Allows reports whether Postfix asks the server for a key. If the list has tables, Resolve must have been called for the key's domain.
func (d *Domains) Allows(key []byte) bool {
	user, domain, hasAt := mailaddr.Cut(key)
	if !hasAt || len(user) == 0 {
		return false
	}
	d.folded = dict.AppendFold(d.folded[:0], domain)
	if d.HasTables() {
		return d.verdicts[string(d.folded)]
	}
	return d.names[string(d.folded)].allows
}

// Resolve consults the tables of the list for some folded domains, so that Allows knows them. It asks each table once, and only for the
// domains that are still undecided, because each question starts a process.
func (d *Domains) Resolve(ctx context.Context, find Finder, domains []string) error {
	undecided := map[string]bool{}
	for _, domain := range domains {
		_, isDecided := d.verdicts[domain]
		if !isDecided && domain != "" && !strings.ContainsAny(domain, "\t\n") {
			undecided[domain] = true
		}
	}

	for position, item := range d.tables {
		for domain := range undecided {
			if named, isNamed := d.names[domain]; isNamed && named.tablesBefore <= position {
				d.verdicts[domain] = named.allows
				delete(undecided, domain)
			}
		}
		if len(undecided) == 0 {
			return nil
		}
		found, err := find(ctx, item.table, slices.Sorted(maps.Keys(undecided)))
		if err != nil {
			return err
		}
		for _, domain := range found {
			d.verdicts[domain] = item.allows
			delete(undecided, domain)
		}
	}

	// No table has the remaining domains, so only a name after the last table can allow them.
	for domain := range undecided {
		d.verdicts[domain] = d.names[domain].allows
	}
	return nil
}
