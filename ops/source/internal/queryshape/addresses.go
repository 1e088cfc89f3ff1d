package queryshape

// Many queries use both parts of the lookup key, but compare its local part only within a whole address:
//
//	WHERE address = '%s' OR address IN (SELECT CONCAT('%u', '@', target) FROM alias_domain WHERE name = '%d')
//
// The key info@example.net then finds a row only if that address is stored, or info@example.com is and alias_domain leads from the one
// domain to the other. It makes no difference that other domains have an "info". A fallback copy that knows this need not ask for each
// combination of a local part and a domain. This file recognizes such queries.

import "strings"

// WholeAddresses describes the addresses that a query compares with its columns: the key itself, and its local part in other domains.
type WholeAddresses struct {
	// OtherDomains are the columns that supply those domains, such as "target" above. A row supplies one only for the keys whose domain
	// is in the column of its only path, such as "name".
	OtherDomains []DomainColumn
}

// A DomainColumn is a column of Plan.Uses[Use].
type DomainColumn struct {
	Use  int
	Name string
}

// findWholeAddresses returns Plan.WholeAddresses, or nil if any comparison uses the local part in another way. It must run after addUses,
// which gives the tables their paths and indexes.
func (p *planner) findWholeAddresses() *WholeAddresses {
	// A query that removes an extension from the key, or trims a stored name, finds addresses that are not stored as they are looked up.
	if p.Delimiters != "" || p.Trimmed != "" {
		return nil
	}
	found := &WholeAddresses{}
	for _, compared := range p.withKey {
		stored, key := compared.left, compared.right
		if !key.hasLocalPartOfKey() { // name = '%d'
			continue
		}
		if !stored.isStoredWhole() || key.isSplit() { // CONCAT(login, '@', base) = '%s', or login = SUBSTRING_INDEX('%s', '@', 1)
			return nil
		}
		if key.isWholeKey() { // address = '%s'
			continue
		}
		if !key.isLocalPartInOtherDomain() { // login = '%u'
			return nil
		}
		domain := key.columns[0] // address = CONCAT('%u', '@', target)
		found.OtherDomains = append(found.OtherDomains, DomainColumn{Use: domain.table.index, Name: domain.column().Name})
	}
	return found
}

// hasLocalPartOfKey reports whether the form contains %s or %u.
func (f form) hasLocalPartOfKey() bool {
	return strings.ContainsAny(f.text, wholeKeyMark+localPartMark)
}

// isWholeKey reports whether the form is '%s' or '%u@%d'.
func (f form) isWholeKey() bool {
	return f.text == wholeKeyMark || f.text == localPartMark+"@"+domainMark
}

// isLocalPartInOtherDomain reports whether the form is CONCAT('%u', '@', target), with a target from a row that '%d' selects. Such a form
// has exactly one column.
func (f form) isLocalPartInOtherDomain() bool {
	return f.text == localPartMark+"@"+columnMark && f.isPredictable() && f.columns[0].table.isSelectedByDomain()
}

// isStoredWhole reports whether the form is a constant, a cell, or an item of a list in a cell, as in FIND_IN_SET('%s', members).
func (f form) isStoredWhole() bool {
	if f.isColumnAlone() {
		return strings.Trim(f.splitAt, ",") == ""
	}
	return !strings.ContainsAny(f.text, allMarks) && !f.isSplit()
}

// isSelectedByDomain reports whether the query uses a row of the table only for the keys whose domain is in that row, as with
// name = '%d'. That is not so if an outer join can supply NULLs in place of the row, or if an empty cell can match.
func (t *tableUse) isSelectedByDomain() bool {
	if len(t.paths.paths) != 1 || t.isNullable {
		return false
	}
	return t.paths.breadth == oneDomain && !t.paths.paths[0].MayBeEmpty
}
