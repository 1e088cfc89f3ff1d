package queryshape

// When a row changes, a fallback copy must withdraw the answers that the row could affect, and should keep the others. This file finds out
// from the query's conditions which keys can affect which rows.
//
// The column of a path is compared either with the key (%s, or its parts %u and %d), or with a column of a table that has a path itself.
// For example:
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
// the table in question. It is one use of that table, because a query can name it twice, with different conditions.

import (
	"slices"
	"strings"

	"postraft/ops/source/internal/queryshape/sqltree"
)

// pathsTo returns the best paths that the conditions of its SELECT give to a table.
func (p *planner) pathsTo(target *tableUse) pathSet {
	if target.scope == nil {
		return pathSet{}
	}

	// A row counts only if it meets the ON of its own LEFT JOIN, if any, and each condition that the whole result must meet.
	var candidates []pathSet
	if target.leftJoinOn != nil {
		candidates = append(candidates, p.pathsIn(target.leftJoinOn, target))
	}
	for _, condition := range target.scope.required {
		found := p.pathsIn(condition, target)

		// If no row joins, an outer join supplies a row of NULLs. Suppose that those NULLs meet the condition. A real row that joins then
		// changes the answer even if it fails the condition, because it displaces them. So this condition does not limit the rows that
		// matter.
		acceptsNull := slices.ContainsFunc(found.paths, func(path Path) bool { return path.MayBeEmpty })
		if target.isNullable && acceptsNull {
			continue
		}
		candidates = append(candidates, found)
	}
	return narrowestOf(candidates...)
}

// pathsIn returns the paths that one condition gives to a table.
func (p *planner) pathsIn(condition *sqltree.Expr, target *tableUse) pathSet {
	switch {
	case condition.Is(sqltree.Operator, "and"): // A row must match both sides, so the paths of one are enough.
		return narrowestOf(p.pathsIn(condition.Args[0], target), p.pathsIn(condition.Args[1], target))
	case condition.Is(sqltree.Operator, "or"): // A row may match through either side.
		return unionOf(p.pathsIn(condition.Args[0], target), p.pathsIn(condition.Args[1], target))
	}

	// "a = b" is one comparison, "a IN (b, c)" has two alternatives, and most other conditions have none.
	var alternatives []pathSet
	for _, compared := range p.comparisons[condition] {
		alternatives = append(alternatives, pathsThrough(compared, target))
	}
	return unionOf(alternatives...)
}

// pathsThrough returns the path that a comparison for equality gives to a table, if it gives one. If one side has the key, it is the right.
func pathsThrough(c comparison, target *tableUse) pathSet {
	switch {
	case !c.right.hasKey(): // This may be a join, with the target on either side.
		return narrowestOf(joinPath(c.left, c.right, target), joinPath(c.right, c.left, target))
	case c.left.hasKey(), !c.left.isPredictable(), !c.right.isPredictable():
		return pathSet{}
	default:
		return keyPath(c.left, c.right, target)
	}
}

// joinPath returns a path if own is a column of the target, and other a column of a table that has paths already.
func joinPath(own, other form, target *tableUse) pathSet {
	column, isColumn := own.wholeColumn()
	if !isColumn || column.table != target {
		return pathSet{}
	}
	parent, isColumn := other.wholeColumn()
	if !isColumn || !parent.table.paths.isKnown() {
		return pathSet{}
	}
	path := Path{
		Column:       column.column().Name,
		Parent:       parent.table.index,
		ParentColumn: parent.column().Name,
	}
	return pathSet{paths: []Path{path}, breadth: throughJoin}
}

// keyPath returns the path for a comparison between a text of columns (stored) and one with the key.
//
// A fallback copy finds the keys of a changed row by the words, such as "ann", that they share with its column. So a column is a path only
// if it must share a word with each key that matches. That is certain if either side of the comparison stands alone:
//
//	address = CONCAT('%u', '@', base)   one column, which therefore contains the key's part
//	CONCAT(user, '@', domain) = '%s'    only the key, which therefore contains each of the columns
func keyPath(stored, key form, target *tableUse) pathSet {
	var path Path
	switch {
	case stored.isColumnAlone():
		// SUBSTRING_INDEX(address, '@', -1) = '%d' drops the local part of the column, which then says nothing about the key.
		keepsLocalPart := !strings.Contains(stored.splitAt, "@")
		path.HasLocalPart = keepsLocalPart && takesLocalPartFromKey(key.text)
		path.MayBeEmpty = key.isSplit() // A piece of the key may be empty, such as the user of +tag@example.com.
	case key.isKeyAlone() && !stored.isSplit():
		path.HasLocalPart = true
		path.MayBeEmpty = true // The other columns may make up the whole key.
	default:
		return pathSet{}
	}

	// Any one column of the target is enough.
	for _, column := range stored.columns {
		if column.table == target {
			path.Column = column.column().Name
			return pathSet{paths: []Path{path}, breadth: breadthOf(key.text)}
		}
	}
	return pathSet{}
}
