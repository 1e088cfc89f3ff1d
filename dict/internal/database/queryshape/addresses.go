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

// findWholeAddresses returns Plan.WholeAddresses. The tables must have their paths.
func (p *planner) findWholeAddresses() *WholeAddresses {
	if p.Delimiters != "" || p.Trimmed != "" {
		return nil
	}
	found := &WholeAddresses{}
	for _, compared := range p.withKey {
		stored, key := compared.left, compared.right
		switch {
		case !strings.ContainsAny(key.text, wholeKeyMark+localPartMark):
		case !stored.isStoredWhole() || key.isSplit():
			return nil
		case key.text == wholeKeyMark, key.text == localPartMark+"@"+domainMark:
		case key.text == localPartMark+"@"+columnMark && key.isPredictable() && key.columns[0].table.isSelectedByDomain():
			domain := key.columns[0]
			found.OtherDomains = append(found.OtherDomains, DomainColumn{Use: domain.table.index, Name: domain.column().Name})
		default:
			return nil
		}
	}
	return found
}

// isStoredWhole reports whether the form is a constant, a cell, or an item of a list in a cell.
func (f form) isStoredWhole() bool {
	if f.isColumnAlone() {
		return strings.Trim(f.splitAt, ",") == ""
	}
	return !strings.ContainsAny(f.text, allMarks) && !f.isSplit()
}

// isSelectedByDomain reports whether the query uses a row of the table only for the keys whose domain is in that row.
func (t *tableUse) isSelectedByDomain() bool {
	if len(t.paths.paths) != 1 || t.isNullable {
		return false
	}
	return t.paths.breadth == oneDomain && !t.paths.paths[0].MayBeEmpty
}
