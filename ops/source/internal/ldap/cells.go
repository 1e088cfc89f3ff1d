package ldap

// A fallback copy watches the rows from which its answers come. A directory has no rows, so this file makes one of each entry: each attribute
// that the lookup uses is a column, and each of its values is a cell. Two more columns have the entry's DN, and the values within that DN.

import (
	"iter"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/queryshape"
)

// An entryLayout says in which columns of a row the values of an LDAP entry go.
type entryLayout struct {
	byType     map[string][]int // by the type of an attribute, as the server returns it
	keyColumns []int            // those that are compared with the key
}

func newEntryLayout(columns []string) entryLayout {
	layout := entryLayout{byType: map[string][]int{"objectclass": {}}}
	for i, name := range columns {
		layout.byType[name] = []int{i}
	}
	return layout
}

// addKeyAttribute records that the key is compared with an attribute, which the server returns under the given types.
func (l *entryLayout) addKeyAttribute(name string, types []string) {
	column := l.byType[name][0]
	l.keyColumns = append(l.keyColumns, column)
	for _, returned := range types {
		if returned != name {
			l.byType[returned] = append(l.byType[returned], column)
		}
	}
}

// columnsOf returns the columns of an attribute. One that was not requested is a subtype of one that was, so it may have keys too.
func (l entryLayout) columnsOf(attribute *goldap.EntryAttribute) []int {
	name := attributeType(attribute)
	columns, isRequested := l.byType[name]
	if !isRequested && !queryshape.IsSecret(name) {
		return l.keyColumns
	}
	return columns
}

func (l entryLayout) hasKeyAttribute(entry *goldap.Entry) bool {
	isKeyColumn := func(column int) bool { return slices.Contains(l.keyColumns, column) }
	return slices.ContainsFunc(entry.Attributes, func(attribute *goldap.EntryAttribute) bool {
		return len(attribute.ByteValues) > 0 && slices.ContainsFunc(l.columnsOf(attribute), isKeyColumn)
	})
}

// cellsOf yields the values of an entry, each with its column.
func (l entryLayout) cellsOf(entry *goldap.Entry) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		yieldAll := func(columns []int, values [][]byte) bool {
			for _, column := range columns {
				for _, value := range values {
					if !yield(column, value) {
						return false
					}
				}
			}
			return true
		}

		for _, attribute := range entry.Attributes {
			if !yieldAll(l.columnsOf(attribute), attribute.ByteValues) {
				return
			}
		}
		if columns := l.byType[queryshape.DNValuesColumn]; columns != nil && !yieldAll(columns, valuesOfDN(entry.DN)) {
			return
		}
		yieldAll(l.byType[queryshape.DNColumn], [][]byte{[]byte(entry.DN)})
	}
}

func valuesOfDN(text string) [][]byte {
	dn, err := goldap.ParseDN(text)
	if err != nil {
		return nil // No search can have such a base.
	}
	var values [][]byte
	for _, rdn := range dn.RDNs {
		for _, part := range rdn.Attributes {
			values = append(values, []byte(part.Value))
		}
	}
	return values
}
