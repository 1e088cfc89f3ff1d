package queryshape

// This file examines the comparisons for equality in an SQL query. If one side contains the lookup key, the other must consist of stored
// texts and constants whose words a fallback copy can read. Its columns then get the role Name. For example:
//
//	address = CONCAT('%u', '@', base)   address and base are names
//	number = '%u'                       a doubt, because MySQL finds the number 5 for "5q"
//	'%u' = '%d'                         a doubt, because it can be true for a key that is in no row

import "strings"

// A comparison is a test whether two forms are equal.
type comparison struct {
	left  form
	right form
}

// compare examines a test for equality. It returns the comparisons of which one must hold for the test to be true.
func (a *analysis) compare(left, right value) []comparison {
	var all []comparison
	for _, l := range left {
		for _, r := range right {
			c := comparison{left: l, right: r}.withKeyOnRight()
			if c.right.hasKey() {
				a.compareWithKey(c.left, c.right)
			}
			if !c.isImpossible() {
				all = append(all, c)
			}
		}
	}
	return all
}

func (c comparison) withKeyOnRight() comparison {
	if c.left.hasKey() {
		return comparison{left: c.right, right: c.left}
	}
	return c
}

// isImpossible reports whether the comparison asks for an empty key, which Postfix never looks up. COALESCE(address, ”) has such a form.
func (c comparison) isImpossible() bool {
	return c.left.isEmpty() && c.right.hasKey() && !c.right.isSplit() && c.right.doubt == ""
}

// compareWithKey records a comparison of any form with one that contains the key.
func (a *analysis) compareWithKey(other, key form) {
	a.withKey = append(a.withKey, comparison{left: other, right: key})
	isSameKey := other.isKeyAlone() && other.text == key.text && !other.isSplit() && !key.isSplit()
	if other.hasKey() && !isSameKey {
		a.doubt("its query compares parts of the key with each other")
	}
	if other.isNumber {
		a.doubt(typeDoubt("integer"))
	}
	a.addComparedForm(key)
	a.addComparedForm(other)

	// The part of the key suggests what a column holds.
	if other.isColumnAlone() && key.text == localPartMark {
		a.roles[other.columns[0].name] |= LocalPart
	}
	if other.isColumnAlone() && strings.TrimPrefix(key.text, "@") == domainMark {
		a.roles[other.columns[0].name] |= Domain
	}
}

// addComparedForm records one side of a comparison with the key.
func (a *analysis) addComparedForm(f form) {
	a.doubt(f.doubt)
	a.addComparedText(f.text)
	for _, separator := range f.splitAt {
		a.addSeparator(string(separator))
	}
	for _, character := range f.trimmed {
		a.addTrimmed(string(character))
	}
	if f.isGarbled {
		a.IsASCIIOnly = true
		a.Wildcards = withCharacter(a.Wildcards, "?")
	}

	// Column i stands between the texts i and i+1.
	texts := strings.Split(f.text, columnMark)
	for i, column := range f.columns {
		a.roles[column.name] |= Name
		switch {
		case strings.HasPrefix(texts[i+1], "@"):
			a.roles[column.name] |= LocalPart
		case strings.HasSuffix(texts[i], "@"):
			a.roles[column.name] |= Domain
		}
	}
}
