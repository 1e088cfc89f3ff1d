package queryshape

// A fallback copy caches the answers of an SQL query by their lookup key. When a row changes, it must withdraw the answers that the row
// could affect, and should keep the others. This file finds out from the query's conditions which keys can affect which rows.
//
// A path is a column through which the key selects the rows of a table. It is compared either with the key (%s, or its parts %u and %d), or
// with a column of a table that has a path itself. For example:
//
//	WHERE address = '%s' AND active        one path: address
//	WHERE address = '%s' OR alias = '%s'   two paths: address and alias
//	WHERE address = '%s' OR is_catchall    no path, because a row with is_catchall matches every key
//	JOIN domain ON domain.id = domain_id   one path to the table domain: id
//
// Invariant: if a table has paths, every row that can affect the answer for a key is reached from that key through one of them. Returning
// no path is always safe, because each change of the table then withdraws all answers. So that is the result for anything not understood.
//
// A path is narrow if few keys reach one row through it: an address is narrower than a domain, and that is narrower than a join. Where
// there is a choice, the narrowest wins, because it withdraws the fewest answers.
//
// The functions below descend from a table (pathsTo) through AND and OR (pathsIn) to a single comparison (pathsThrough). Their target is
// the table in question. It is an occurrence, because a query can name one table twice, with different conditions.

import (
	"slices"
	"strings"
)

// pathsTo returns the best paths that the conditions of its SELECT give to a table.
func (p *planner) pathsTo(target *occurrence) pathSet {
	if target.scope == nil {
		return pathSet{} // The table stands in a construct that the parser does not know.
	}

	// A row counts only if it meets the ON of its own LEFT JOIN, if any, and each condition that the whole result must meet.
	isLeftJoined := target.on != nil
	candidates := []pathSet{p.pathsIn(target.on, target)}
	for _, condition := range target.scope.required {
		found := p.pathsIn(condition, target)

		// If no row joins, LEFT JOIN supplies a row of NULLs. Suppose that those NULLs meet the condition. A real row that joins then
		// changes the answer even if it fails the condition, because it displaces them. So this condition does not limit the rows that
		// matter.
		acceptsNull := slices.ContainsFunc(found.paths, func(path Path) bool { return path.MayBeEmpty })
		if isLeftJoined && acceptsNull {
			continue
		}
		candidates = append(candidates, found)
	}
	return narrowestOf(candidates...)
}

// pathsIn returns the paths that one condition gives to a table. An empty condition gives none.
func (p *planner) pathsIn(condition expression, target *occurrence) pathSet {
	condition = condition.unwrap()
	if p.isOpaque(condition) {
		return pathSet{}
	}

	var operands []pathSet
	parts := p.logicalParts(condition) // This splits at OR if there is one, and otherwise at AND.
	if len(parts) == 1 {
		// "a = b" is one comparison, "a IN (b, c)" has two alternatives, and any other condition has none.
		for _, compared := range parseEquality(condition) {
			operands = append(operands, pathsThrough(compared, target))
		}
		return unionOf(operands...)
	}

	for _, part := range parts {
		operands = append(operands, p.pathsIn(part, target))
	}
	if condition.has("or") {
		return unionOf(operands...) // A row may match through any part.
	}
	return narrowestOf(operands...) // A row must match all parts, so the paths of one are enough.
}

// pathsThrough returns the path that a comparison for equality gives to a table, if it gives one.
func pathsThrough(c comparison, target *occurrence) pathSet {
	switch {
	case c.left.hasKey() && c.right.hasKey():
		return pathSet{}
	case c.left.hasKey():
		return keyPath(c.right, c.left, target)
	case c.right.hasKey():
		return keyPath(c.left, c.right, target)
	default:
		// This may be a join, with the target on either side.
		return narrowestOf(joinPath(c.left, c.right, target), joinPath(c.right, c.left, target))
	}
}

// joinPath returns a path if own is a column of the target, and other a column of a table that has paths already.
func joinPath(own, other operand, target *occurrence) pathSet {
	column, isColumn := target.scope.wholeColumn(own)
	if !isColumn || column.in != target {
		return pathSet{}
	}
	parent, isColumn := target.scope.wholeColumn(other)
	if !isColumn || !parent.in.isReached {
		return pathSet{}
	}
	path := Path{
		Column:       column.column().Name,
		Parent:       parent.in.use,
		ParentColumn: parent.column().Name,
	}
	return pathSet{paths: []Path{path}, breadth: throughJoin}
}

// keyPath returns the path for a comparison between columns (stored) and an operand with the key.
//
// A fallback copy finds the keys of a changed row by the words, such as "ann", that they share with its column. So a column is a path only
// if it must share a word with each key that matches. That is certain if either side of the comparison stands alone:
//
//	address = CONCAT('%u', '@', base)   one column, which therefore contains the key's part
//	CONCAT(user, '@', domain) = '%s'    only the key, which therefore contains each of the columns
func keyPath(stored, key operand, target *occurrence) pathSet {
	var path Path
	switch {
	case stored.isColumnAlone():
		// SUBSTRING_INDEX(address, '@', -1) = '%d' drops the local part of the column, which then says nothing about the key.
		keepsLocalPart := !stored.isSplitAt("@")
		path.HasLocalPart = keepsLocalPart && key.suppliesLocalPart()
		path.MayBeEmpty = key.isSplit() // A piece of the key may be empty, such as the user of +tag@example.com.
	case key.isKeyAlone() && !stored.isSplit():
		path.HasLocalPart = true
		path.MayBeEmpty = true // The other columns may make up the whole key.
	default:
		return pathSet{}
	}

	// Any one column of the target is enough.
	for _, name := range stored.columns {
		column, isReadable := target.scope.readable(name)
		if isReadable && column.in == target {
			path.Column = column.column().Name
			return pathSet{paths: []Path{path}, breadth: key.breadth()}
		}
	}
	return pathSet{}
}

// breadth says whether an operand with the key selects the rows of one address, or those of a whole domain.
func (o operand) breadth() breadth {
	hasLocalPart := strings.ContainsAny(o.verbs, "su") // The operand has %s or %u.
	if hasLocalPart {
		return oneAddress
	}
	return oneDomain
}
