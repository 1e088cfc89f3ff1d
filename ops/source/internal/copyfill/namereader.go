package copyfill

// Many databases store an address in two rows, so that no cell shows it:
//
//	user     login ann, domain_id 7
//	domain   id 7, name example.com
//
// A fallback copy must still guess that Postfix will look up ann@example.com. This file reads the names in each row, and follows the joins
// of the queries to the domains that belong to it. What a column holds is taken from its role in those queries: one that is compared with
// the local part of the key, for example, has local parts.
//
// A name is an address (ann@example.com), a local part (ann) or a domain (example.com).

import (
	"slices"

	"postraft/ops/source/internal/queryshape"
)

// A join compares a column of one table with a column of another.
type join struct {
	own, other queryshape.Column
}

// domainsByValue has, for each value of a column, the domains in the rows with that value. For domain.id above, "7" has example.com.
type domainsByValue map[string][]string

// A nameReader finds the names in the rows of all queries of a database.
type nameReader struct {
	tables map[string]*Rows
	roles  map[string][]queryshape.Role // by table and column

	joinsOf   map[string][]join                    // the joins of each table
	domainsAt map[queryshape.Column]domainsByValue // for each joined column
}

func newNameReader(queries []Query, tables map[string]*Rows) *nameReader {
	r := &nameReader{
		tables:    tables,
		roles:     map[string][]queryshape.Role{},
		joinsOf:   map[string][]join{},
		domainsAt: map[queryshape.Column]domainsByValue{},
	}
	for table, rows := range tables {
		r.roles[table] = make([]queryshape.Role, len(rows.columns))
	}
	for _, query := range queries {
		r.addRoles(query.Plan)
	}

	// A join is indexed by the names in its rows, so all roles must be known by now.
	for _, query := range queries {
		for _, columns := range query.Plan.Joins {
			r.addJoin(join{own: columns[0], other: columns[1]})
			r.addJoin(join{own: columns[1], other: columns[0]})
		}
	}
	return r
}

func (r *nameReader) addRoles(plan queryshape.Plan) {
	for _, use := range plan.Uses {
		for i, column := range r.tables[use.Table].columns {
			r.roles[use.Table][i] |= use.Columns[column]
		}
	}
}

func (r *nameReader) addJoin(j join) {
	table := j.own.Table
	if !slices.Contains(r.joinsOf[table], j) {
		r.joinsOf[table] = append(r.joinsOf[table], j)
		r.indexDomains(j.other)
	}
}

// indexDomains fills domainsAt for a column, from the rows that describe a domain rather than a user.
func (r *nameReader) indexDomains(column queryshape.Column) {
	if r.domainsAt[column] != nil {
		return
	}
	byValue := domainsByValue{}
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

// namesOf returns the names in a row. A column that no query compares with the key adds only complete addresses, because a bare word in it
// could be anything.
func (r *nameReader) namesOf(table string, row []Cell) rowNames {
	var names rowNames   // from the columns that are compared with the key, or that a subquery returns
	var targets rowNames // from the other columns, such as the destination of an alias
	for _, cell := range row {
		role := r.roles[table][cell.Column]
		switch {
		case role&(queryshape.Name|queryshape.Subresult) != 0:
			names.add(cell.Value, role)
		case role&queryshape.Unnamed == 0:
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
