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
// Invariant: a table has paths only if a row that a key reaches through none of them cannot affect the answer for that key. Returning no
// path is always safe, because each change of the table then withdraws all answers. So that is the result for anything not understood here.
//
// The functions below descend from a table (pathsTo) through AND and OR (pathsIn) to a single comparison (pathsThrough). Their target is
// the table in question. It is an occurrence, because a query can name one table twice, with different conditions.

import (
	"regexp"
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
	return allOf(candidates...)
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
		return anyOf(operands...)
	}

	for _, part := range parts {
		operands = append(operands, p.pathsIn(part, target))
	}
	if condition.has("or") {
		return anyOf(operands...)
	}
	return allOf(operands...)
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
		return allOf(joinPath(c.left, c.right, target), joinPath(c.right, c.left, target))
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
	isOneColumn := stored.text == columnMark
	isOnlyKey := key.text == keyMark && stored.splitAt == ""

	var path Path
	switch {
	case isOneColumn:
		// SUBSTRING_INDEX(address, '@', -1) = '%d' drops the local part of the column, which then says nothing about the key.
		keepsLocalPart := !strings.Contains(stored.splitAt, "@")
		path.HasLocalPart = keepsLocalPart && key.suppliesLocalPart()
		path.MayBeEmpty = key.splitAt != "" // A piece of the key may be empty, such as the user of +tag@example.com.
	case isOnlyKey:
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

// fixedLocalPart matches the text of an operand in which something other than the key stands before "@", as in 'postmaster@%d'.
var fixedLocalPart = regexp.MustCompile(`[^` + keyMark + `]@`)

// suppliesLocalPart reports whether an address that equals an operand with the key must have its local part from the key.
func (o operand) suppliesLocalPart() bool {
	return !fixedLocalPart.MatchString(o.text)
}

// breadth returns the breadth of a path through a comparison with an operand that has the key.
func (o operand) breadth() breadth {
	hasLocalPart := strings.ContainsAny(o.verbs, "su") // The operand has %s or %u.
	if hasLocalPart {
		return oneAddress
	}
	return oneDomain
}
