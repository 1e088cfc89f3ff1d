package csvtable

// Unless the user selects the columns, the key and the value are inferred from a sample of the file. A wrong inference can give a table
// that is valid and still misroutes mail. This list of staff would forward Ann's mail to her manager:
//
//	Email,Manager
//	ann@example.com,bob@example.com
//
// This file recognizes such files. Each rule is one function, and shows a file that it refuses. The evidence is a column's role, which
// is what its header suggests (see colname.Role), and its content, which is what its cells look like.
//
// Invariant: a rule can only refuse the inferred columns, and never selects others. So a rule that is too strict makes the user name
// the columns, but cannot produce a wrong table.

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/internal/colname"
)

// An inference is the choice of columns that the rules judge, with the sample that it was made from.
type inference struct {
	sheet
	key   int
	value int // noColumn if the file is a list of keys
}

// checkInference fails if the inferred key or value column probably means something else. The first rule that applies gives the error.
func (l *layout) checkInference() error {
	in := inference{
		sheet: l.sheet,
		key:   l.columns[keyField].first(),
		value: l.columns[valueField].first(),
	}
	switch {
	case in.keysAreRowNumbers():
		return l.doubtError(in.key, "has numbers, which may not be the keys", l.guesses())
	case in.keysAreOwnerNames():
		return l.doubtError(in.key, "has names instead of addresses, which may not be the keys", l.guesses())
	case in.keysAreLogins():
		return l.doubtError(in.key, "has logins, which may not be the keys", l.guesses())
	case in.value == noColumn, in.valueHasRole(colname.Value):
		return nil // There are no values to doubt, or the header itself calls them "value".
	case in.valuesAreOtherAddresses():
		return l.doubtError(in.value, "has addresses, which may not be the values", l.guesses())
	case in.valuesAreDates():
		return l.doubtError(in.value, "has dates, which may not be the values", l.reassignments(valueField))
	default:
		return nil
	}
}

// doubtError refuses a column. The remedies are the selections of columns that the user may have meant.
func (l *layout) doubtError(column int, doubt string, remedies []dict.Remedy) error {
	cause := fmt.Sprintf("the CSV %s %s", l.describeColumn(column), doubt)
	return formatError(l.data[0].line, cause, remedies...)
}

// keysAreRowNumbers recognizes a database dump whose IDs became the keys only because they come first:
//
//	1,ann@example.com
//	2,bob@example.com
func (in inference) keysAreRowNumbers() bool {
	if !in.keyHasRole(colname.Unknown, colname.Other) {
		return false
	}
	return mostRows(in.data, func(row sampleRow) bool {
		return isNumber(row.cell(in.key)) && slices.ContainsFunc(row.cells, isAddressCell)
	})
}

// keysAreOwnerNames recognizes an address book, whose key column only says who owns the address in another column:
//
//	Ann,ann@example.com
//	Bob,bob@example.com
//
// A table of local aliases, such as "root,ann@example.com", has the same shape and must pass. The header tells the two apart if it
// can. Otherwise the spelling does, because people's names are capitalized and aliases rarely are.
func (in inference) keysAreOwnerNames() bool {
	content := in.contentIn(in.key)
	switch {
	case content == mailContent, content == ipContent:
		return false
	case in.keyHasRole(colname.Key, colname.Address):
		return false
	case !in.hasAddressColumn():
		return false
	case in.header.line == 0: // There is no header.
		return in.keysAreCapitalized()
	case !in.headerNamesDestination(): // An example is "Alias,PrimarySmtpAddress".
		return true
	case in.keyHasRole(colname.LikeKey): // An example is "Alias,Target".
		return false
	default: // An example is "Name,Target".
		return in.keysAreCapitalized()
	}
}

// hasAddressColumn reports whether some column is meant for mail addresses, as opposed to notes that mention one.
func (in inference) hasAddressColumn() bool {
	return slices.ContainsFunc(in.columnsHolding(mailContent), func(column int) bool {
		if in.header.line > 0 {
			return !in.hasRole(column, colname.Note)
		}
		return mostRows(in.data, func(row sampleRow) bool { return isAddressCell(row.cell(column)) })
	})
}

// headerNamesDestination reports whether the header presents the values as what the keys map to. A name with "SMTP" does not count:
// it marks an export of Exchange, where "Alias" is the nickname of a mailbox and not an alias in the sense of Postfix.
func (in inference) headerNamesDestination() bool {
	if !in.valueHasRole(colname.Value, colname.LikeValue) {
		return false
	}
	return !strings.Contains(strings.ToLower(in.header.cell(in.value)), "smtp")
}

func (in inference) keysAreCapitalized() bool {
	return mostRows(in.data, func(row sampleRow) bool { return isCapitalized(row.cell(in.key)) })
}

// keysAreLogins recognizes a list of accounts. A login looks like an address, but need not receive mail:
//
//	UserPrincipalName,Mail
//	ann@corp.example,ann@example.com
func (in inference) keysAreLogins() bool {
	return in.keyHasRole(colname.Login) && in.valueHasRole(colname.Address)
}

// valuesAreOtherAddresses recognizes addresses to which mail should not be forwarded. They belong to another person, or are further
// addresses of the same mailbox:
//
//	Mail,ProxyAddresses
//	ann@example.com,SMTP:ann@example.com;smtp:a.lee@example.com
func (in inference) valuesAreOtherAddresses() bool {
	switch {
	case in.contentIn(in.value) != mailContent:
		return false
	case in.keyHasRole(colname.Key, colname.LikeKey, colname.Group): // An alias or a group exists to be forwarded.
		return false
	case in.valueHasRole(colname.Secondary, colname.Login, colname.Other): // An example is "Email,Manager".
		return true
	case in.areNumberedAlike(in.key, in.value): // An example is "Member 1,Member 2".
		return true
	case in.valueHasRole(colname.LikeValue): // An example is "Email,ForwardTo".
		return false
	case in.keyHasRole(colname.Secondary): // A secondary address is forwarded to the primary one.
		return false
	default: // The header does not decide, but a list of all addresses of a mailbox would include the key.
		return mostRows(in.data, in.valueIncludesKey)
	}
}

func (in inference) valueIncludesKey(row sampleRow) bool {
	addresses, _, _ := splitTypedList([]byte(row.cell(in.value)))
	return slices.ContainsFunc(addresses, func(address []byte) bool {
		return strings.EqualFold(string(address), row.cell(in.key))
	})
}

// valuesAreDates recognizes a list with expiry or creation dates, which Postfix cannot use as results:
//
//	192.0.2.7,2030-01-31
func (in inference) valuesAreDates() bool {
	return in.contentIn(in.value) == dateContent
}

func (in inference) keyHasRole(roles ...colname.Role) bool {
	return in.hasRole(in.key, roles...)
}

func (in inference) valueHasRole(roles ...colname.Role) bool {
	return in.value != noColumn && in.hasRole(in.value, roles...)
}
