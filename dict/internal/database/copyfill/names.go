package copyfill

import (
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/internal/database/copytable"
	"postraft/dict/internal/database/queryshape"
)

// This file collects the addresses and domains of a site from all tables of its database. They are the keys that its mail will cause. A
// mistake here only means that a key is not asked, and is deferred in an outage.

// maxRelatedDomains limits the domains that count as related to one row. A customer's ID may join thousands, which are no aliases.
const maxRelatedDomains = 50

// Names are the addresses and domains of a site. Call NewNames to get some.
type Names struct {
	localsOf      map[string][]string // the local parts of the addresses, by domain; it has every domain
	aliasesOf     map[string][]string // the domains that share a row with a domain, or whose rows are joined to its row
	isOwnDomain   map[string]bool     // the domains that are stored on their own, and not only within addresses
	hasCatchAll   map[string]bool     // the domains that seem to take mail for any local part
	withoutDomain []string            // the local parts that no row connects with a domain
}

func emptyNames() *Names {
	return &Names{
		localsOf:    map[string][]string{},
		aliasesOf:   map[string][]string{},
		isOwnDomain: map[string]bool{},
		hasCatchAll: map[string]bool{},
	}
}

// NewNames collects the names in the rows that some queries use, and in the entries of some sources.
func NewNames(queries []Query, tables map[string]*Rows, sources []dict.Content) *Names {
	n := emptyNames()
	reader := newNameReader(queries, tables)
	for table, rows := range tables {
		for row := range rows.all {
			n.addRow(reader.namesOf(table, row), reader.relatedDomains(table, row))
		}
	}
	for _, source := range sources {
		for key, value := range source.All() {
			var found rowNames
			if strings.Contains(string(key), "@") {
				found.add(string(key), queryshape.Name)
			}
			found.addAddressesIn(string(value))
			n.addRow(found, nil)
		}
	}

	for domain, locals := range n.localsOf {
		n.localsOf[domain] = distinct(locals)
	}
	for domain, aliases := range n.aliasesOf {
		n.aliasesOf[domain] = distinct(aliases)
	}
	n.withoutDomain = distinct(n.withoutDomain)
	return n
}

func (n *Names) domains() []string {
	return slices.Collect(maps.Keys(n.localsOf))
}

// localParts returns lists that together have all local parts.
func (n *Names) localParts() [][]string {
	return append(slices.Collect(maps.Values(n.localsOf)), n.withoutDomain)
}

func distinct(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

// addRow adds the names of one row. related are the domains of the rows that are joined to it.
func (n *Names) addRow(row rowNames, related []string) {
	for _, address := range row.addresses {
		n.localsOf[address.Domain] = append(n.localsOf[address.Domain], address.User)
	}
	for _, domain := range row.catchAlls {
		n.hasCatchAll[domain] = true
	}
	domains := slices.Concat(row.domains, related)
	for _, domain := range row.domains {
		n.isOwnDomain[domain] = true
		for _, other := range domains[:min(len(domains), maxRelatedDomains)] {
			if other != domain {
				n.aliasesOf[domain] = append(n.aliasesOf[domain], other)
				n.aliasesOf[other] = append(n.aliasesOf[other], domain)
			}
		}
	}
	for _, domain := range domains {
		n.localsOf[domain] = append(n.localsOf[domain], row.locals...)
	}
	if len(domains) == 0 {
		n.withoutDomain = append(n.withoutDomain, row.locals...)
	}
}

// rowNames are the names of one row, by their kinds.
type rowNames struct {
	addresses []copytable.Key
	locals    []string
	domains   []string
	catchAlls []string // those of the domains for which the row seems to be a catch-all
}

// add adds the names in a value that the query compares with the key.
func (r *rowNames) add(value string, role queryshape.Role) {
	for _, name := range namesIn(value) {
		key := copytable.Split(name, "")
		switch {
		case key.At == "":
			r.addBareName(name, role)
		case key.User != "" && key.Domain != "":
			r.addresses = append(r.addresses, key)
		case key.Domain != "":
			r.domains = append(r.domains, key.Domain)
			r.catchAlls = append(r.catchAlls, key.Domain)
		case key.User != "":
			r.locals = append(r.locals, key.User)
		}
	}
}

// areAllDomains reports whether each name may be a domain. One with a dot may have been added as a local part too.
func (r *rowNames) areAllDomains() bool {
	isNoDomain := func(local string) bool { return !slices.Contains(r.domains, local) }
	return len(r.addresses) == 0 && !slices.ContainsFunc(r.locals, isNoDomain)
}

// addBareName adds a name without "@". The query may say what its column holds. Otherwise, a name with a dot is taken for a domain.
func (r *rowNames) addBareName(name string, role queryshape.Role) {
	hasDot := strings.Contains(name, ".")
	var isLocal, isDomain bool
	switch role & (queryshape.LocalPart | queryshape.Domain) {
	case queryshape.LocalPart:
		isLocal = true
	case queryshape.Domain:
		isDomain = true
	case 0:
		isLocal = !hasDot
		isDomain = hasDot
	default: // Two tables have a column of this name.
		isLocal = true
		isDomain = hasDot
	}
	if isLocal {
		r.locals = append(r.locals, name)
	}
	if isDomain {
		r.domains = append(r.domains, name)
	}
}

// addAddressesIn adds the addresses in any other value, such as the targets of an alias. Postfix looks those up too. A target such as
// @example.com makes an alias domain.
func (r *rowNames) addAddressesIn(value string) {
	if !strings.Contains(value, "@") {
		return
	}
	for _, name := range namesIn(value) {
		key := copytable.Split(name, "")
		switch {
		case key.Domain == "" || strings.ContainsFunc(name, copytable.IsListSeparator):
		case key.User == "":
			r.domains = append(r.domains, key.Domain)
		default:
			r.addresses = append(r.addresses, key)
		}
	}
}

// A join compares a column of one table with a column of another.
type join struct {
	own, other queryshape.Column
}

// A nameReader finds the names in the rows of all queries of a database.
type nameReader struct {
	tables map[string]*Rows
	roles  map[string][]queryshape.Role // by table and column

	joinsOf   map[string][]join                         // the joins of each table
	domainsAt map[queryshape.Column]map[string][]string // the domains of the rows that have a value in a joined column
}

func newNameReader(queries []Query, tables map[string]*Rows) *nameReader {
	r := &nameReader{
		tables:    tables,
		roles:     map[string][]queryshape.Role{},
		joinsOf:   map[string][]join{},
		domainsAt: map[queryshape.Column]map[string][]string{},
	}
	for table, rows := range tables {
		r.roles[table] = make([]queryshape.Role, len(rows.Columns()))
	}
	var joins []join
	for _, query := range queries {
		for _, use := range query.Plan.Uses {
			for i, column := range tables[use.Table].Columns() {
				r.roles[use.Table][i] |= use.Columns[column]
			}
		}
		for _, columns := range query.Plan.Joins {
			joins = append(joins, join{own: columns[0], other: columns[1]}, join{own: columns[1], other: columns[0]})
		}
	}
	for _, j := range joins {
		if table := j.own.Table; !slices.Contains(r.joinsOf[table], j) {
			r.joinsOf[table] = append(r.joinsOf[table], j)
			r.indexDomains(j.other)
		}
	}
	return r
}

// indexDomains fills domainsAt for a column, from the rows that describe a domain rather than a user.
func (r *nameReader) indexDomains(column queryshape.Column) {
	if r.domainsAt[column] != nil {
		return
	}
	byValue := map[string][]string{}
	r.domainsAt[column] = byValue
	rows := r.tables[column.Table]
	index := rows.index(column.Name)
	for row := range rows.all {
		names := r.namesOf(column.Table, row)
		if len(names.locals) > 0 || len(names.domains) == 0 {
			continue
		}
		for value := range valuesIn(row, index) {
			if len(byValue[value]) < maxRelatedDomains {
				byValue[value] = append(byValue[value], names.domains...)
			}
		}
	}
}

func (r *nameReader) namesOf(table string, row []Cell) rowNames {
	var names, targets rowNames
	for _, cell := range row {
		if role := r.roles[table][cell.Column]; role&queryshape.Name != 0 {
			names.add(cell.Value, role)
		} else {
			targets.addAddressesIn(cell.Value)
		}
	}

	// Some sites store a catch-all as a row that leads from the bare domain to an address.
	if names.areAllDomains() && len(targets.addresses) > 0 {
		names.catchAlls = append(names.catchAlls, names.domains...)
	}
	names.addresses = append(names.addresses, targets.addresses...)
	names.domains = append(names.domains, targets.domains...)
	return names
}

// relatedDomains returns the domains of the rows that are joined to a row.
func (r *nameReader) relatedDomains(table string, row []Cell) []string {
	var domains []string
	for _, j := range r.joinsOf[table] {
		for value := range valuesIn(row, r.tables[table].index(j.own.Name)) {
			domains = append(domains, r.domainsAt[j.other][value]...)
		}
	}
	return domains
}

// namesIn returns the folded keys that a value suggests: the value itself, the items of a list, the end of an item such as
// smtp:ann@example.com, and the ASCII spellings of all these.
func namesIn(value string) []string {
	value = strings.TrimSpace(value)
	if isPlainName(value) {
		return []string{value}
	}

	var names []string
	for _, form := range append(copytable.LooseSpellings(value), string(dict.Fold([]byte(value)))) {
		isWhiteSpaceOrComma := func(r rune) bool { return r == ',' || unicode.IsSpace(r) }
		names = append(names, form)
		names = append(names, strings.FieldsFunc(form, isWhiteSpaceOrComma)...)
		for item := range strings.FieldsFuncSeq(form, copytable.IsListSeparator) {
			names = append(names, item, item[strings.IndexByte(item, '=')+1:])
		}
	}
	return slices.DeleteFunc(distinct(names), func(name string) bool { return !isAskable(name) })
}

// isPlainName reports whether a value is one folded name, as nearly all are.
func isPlainName(value string) bool {
	isOther := func(r rune) bool {
		return !('a' <= r && r <= 'z' || '0' <= r && r <= '9' || r == '.' || r == '@' || r == '-' || r == '_')
	}
	return value != "" && len(value) <= copytable.MaxKeyLen && !strings.ContainsFunc(value, isOther)
}

// isAskable reports whether a copy can have an entry for a key.
func isAskable(key string) bool {
	isUnfit := func(r rune) bool { return unicode.IsControl(r) || r == '\\' || r == utf8.RuneError }
	return key != "" && len(key) <= copytable.MaxKeyLen && !copytable.HasMarker(key) && !strings.ContainsFunc(key, isUnfit)
}
