package csvtable

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"postraft/dict/internal/colname"
	"postraft/dict/internal/datetext"
	"postraft/dict/mailaddr"
)

// A content is the kind of data in a cell. A column has the greatest content of its cells.
type content int

const (
	noContent content = iota
	textContent
	hostContent
	dateContent
	ipContent
	mailContent
)

// String returns the content for a message.
func (c content) String() string {
	switch c {
	case hostContent:
		return "host names"
	case dateContent:
		return "dates"
	case ipContent, mailContent:
		return "addresses"
	default:
		return "text"
	}
}

// domainName is stricter than hostName, which also matches numbers such as 1.5.
var domainName = regexp.MustCompile(`^[.*]*([\pL\d_-]+\.)+\pL[\pL\d-]+$`)

// contentOf classifies a cell. The name of a .NET type counts as addresses, because it stands for a list that was not exported.
func contentOf(cell string) content {
	switch {
	case cell == "":
		return noContent
	case hasMailAddress(cell), isTypeName([]byte(cell)):
		return mailContent
	case isNetwork(firstWord(cell)):
		return ipContent
	case datetext.Resembles(cell):
		return dateContent
	case strings.Contains(cell, ".") && !strings.Contains(cell, " ") && domainName.MatchString(cell):
		return hostContent
	default:
		return textContent
	}
}

func hasMailAddress(cell string) bool {
	domain := mailaddr.Domain(cell)
	return domain != "" && domain[0] != ' '
}

// isNetwork reports whether a word is an IP address, with or without a prefix length.
func isNetwork(word string) bool {
	if strings.Count(word, ".") != 3 && strings.Count(word, ":") < 2 {
		return false // Each failure to parse costs an allocation.
	}
	address, _, _ := strings.Cut(word, "/")
	_, err := netip.ParseAddr(address)
	return err == nil
}

// contentIn returns the content of a column in the sample.
func (s sheet) contentIn(column int) content {
	greatest := noContent
	for _, row := range s.data {
		greatest = max(greatest, contentOf(row.cell(column)))
	}
	return greatest
}

func (s sheet) columnsHolding(contents ...content) []int {
	return keep(s.usedColumns(), func(column int) bool { return slices.Contains(contents, s.contentIn(column)) })
}

// roleOf returns what the name of a column says. A column called "Group" may have the names of groups instead of their addresses.
func (s sheet) roleOf(column int) colname.Role {
	role := colname.RoleOf(s.header.cell(column))
	if role == colname.Group && s.contentIn(column) != mailContent {
		return colname.Unknown
	}
	return role
}

// hasRole reports whether the name of a column has one of the roles.
func (s sheet) hasRole(column int, roles ...colname.Role) bool {
	return slices.Contains(roles, s.roleOf(column))
}

// columnsWith returns those of the columns whose names have one of the roles.
func (s sheet) columnsWith(columns []int, roles ...colname.Role) []int {
	return keep(columns, func(column int) bool { return s.hasRole(column, roles...) })
}

func keep(columns []int, test func(column int) bool) []int {
	return slices.DeleteFunc(slices.Clone(columns), func(column int) bool { return !test(column) })
}

func without(columns, others []int) []int {
	return keep(columns, func(column int) bool { return !slices.Contains(others, column) })
}

func firstOrNone(columns []int) int {
	if len(columns) == 0 {
		return noColumn
	}
	return columns[0]
}
