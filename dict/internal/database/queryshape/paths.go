package queryshape

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds the paths to a table in the conditions that its rows must meet. Of the operands of AND, any one is enough, so the one
// that the fewest keys satisfy is taken. Each operand of OR needs a path of its own.

// A breadth ranks paths by the number of answers that one changed row withdraws.
type breadth int

const (
	oneAddress  breadth = iota // the path is a local part, or a whole key
	oneDomain                  // it is a domain
	throughJoin                // it is another table, all of whose joined rows count as changed
)

// A route is a set of paths, of which a key must take one to reach a row. The zero value means that none is known.
type route struct {
	paths   []Path
	breadth breadth
}

// narrower returns the better of two routes that must both be taken.
func (r route) narrower(other route) route {
	if r.paths == nil || other.paths != nil && other.breadth < r.breadth {
		return other
	}
	return r
}

// either returns the route for some alternatives.
func either(alternatives []route) route {
	var all route
	for _, alternative := range alternatives {
		if alternative.paths == nil {
			return route{}
		}
		all.paths = append(all.paths, alternative.paths...)
		all.breadth = max(all.breadth, alternative.breadth)
	}
	return all
}

// routeTo returns the best route to an occurrence.
func (p *planner) routeTo(target *occurrence) route {
	if target.scope == nil {
		return route{}
	}
	best := p.routeIn(target.on, target)
	for _, condition := range target.scope.required {
		found := p.routeIn(condition, target)

		// If no row of the target joins, LEFT JOIN supplies NULLs. Should those be able to meet the condition, then a row that fails it
		// matters too, because it prevents them.
		mayBeNull := slices.ContainsFunc(found.paths, func(path Path) bool { return path.MayBeEmpty })
		if target.on == nil || !mayBeNull {
			best = best.narrower(found)
		}
	}
	return best
}

// routeIn returns the route to a target that one condition implies.
func (p *planner) routeIn(condition expression, target *occurrence) route {
	condition = condition.unwrap()
	if p.isOpaque(condition) {
		return route{}
	}

	var alternatives []route
	parts := p.logicalParts(condition)
	switch {
	case len(parts) == 1:
		for _, compared := range parseEquality(condition) {
			alternatives = append(alternatives, compared.route(target))
		}
	case condition.has("or"):
		for _, part := range parts {
			alternatives = append(alternatives, p.routeIn(part, target))
		}
	default:
		var best route
		for _, part := range parts {
			best = best.narrower(p.routeIn(part, target))
		}
		return best
	}
	return either(alternatives)
}

// storedAndKey returns the operands of a comparison. If one has the key, that is the second.
func (c comparison) storedAndKey() (stored, key operand) {
	if c.left.verbs != "" {
		return c.right, c.left
	}
	return c.left, c.right
}

// route returns the route to a target through a comparison with the key or with another table.
func (c comparison) route(target *occurrence) route {
	stored, key := c.storedAndKey()
	switch {
	case stored.verbs != "":
		return route{}
	case key.verbs == "":
		return joinRoute(stored, key, target).narrower(joinRoute(key, stored, target))
	default:
		return keyRoute(stored, key, target)
	}
}

// joinRoute returns the route through a comparison of the target's column with one of a table that has paths already.
func joinRoute(own, other operand, target *occurrence) route {
	column, isColumn := target.scope.wholeColumn(own)
	parent, hasParent := target.scope.wholeColumn(other)
	if !isColumn || !hasParent || column.in != target || !parent.in.isReached {
		return route{}
	}
	path := Path{Column: column.column().Name, Parent: parent.in.use, ParentColumn: parent.column().Name}
	return route{paths: []Path{path}, breadth: throughJoin}
}

// keyRoute returns the route through a comparison with the key. That needs a cell which shares a word with the key, as in these two cases:
//
//	address = CONCAT('%u', '@', base)   the stored side is one cell, which contains the key
//	CONCAT(user, '@', domain) = '%s'    the other side is only the key, which contains each of the cells
func keyRoute(stored, key operand, target *occurrence) route {
	var path Path
	switch {
	case stored.text == columnMark:
		path.HasLocalPart = key.suppliesLocalPart() && !strings.Contains(stored.splitAt, "@")
		path.MayBeEmpty = key.splitAt != "" // A part of the key may be empty, such as the user of +tag@example.com.
	case key.text == keyMark && stored.splitAt == "":
		path.HasLocalPart = true
		path.MayBeEmpty = true // The other cells may make up the whole key.
	default:
		return route{}
	}

	for _, name := range stored.columns {
		if column, isColumn := target.scope.readable(name); isColumn && column.in == target {
			path.Column = column.column().Name
			return route{paths: []Path{path}, breadth: key.breadth()}
		}
	}
	return route{}
}

// otherLocalPart matches the text of an operand in which the local part is not the key's, such as postmaster@%d.
var otherLocalPart = regexp.MustCompile(`[^\x00]@`)

// suppliesLocalPart reports whether an address that equals an operand with the key must have its local part from the key.
func (o operand) suppliesLocalPart() bool {
	return !otherLocalPart.MatchString(o.text)
}

func (o operand) breadth() breadth {
	if strings.ContainsAny(o.verbs, "su") {
		return oneAddress
	}
	return oneDomain
}
