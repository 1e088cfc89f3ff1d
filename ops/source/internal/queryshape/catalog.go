package queryshape

// The server's catalog describes the tables of a query. This file lists the types and collations whose comparisons a fallback copy can
// predict. A copy takes two texts for possibly equal if they differ only in case, accents and trailing spaces. That covers the usual
// collations, but not a Danish one, in which "å" equals "aa". Nor does it cover numbers, because MySQL finds the number 5 for the key "5q".

import (
	"regexp"
	"slices"
)

// A CatalogTable is a table or view that a query may read.
type CatalogTable struct {
	Word    string                   // the name in lower case
	Quoted  string                   // the name with its schema, as a statement has it
	Columns map[string]CatalogColumn // by the name in lower case

	// Schema is MySQL's database, or PostgreSQL's schema. NeedsSchema says that the name alone does not refer to this table.
	Schema      string
	NeedsSchema bool
}

// A CatalogColumn is a column that the account may read.
type CatalogColumn struct {
	Name   string // as the server spells it
	Quoted string // the same, as a statement has it

	// Type is MySQL's DATA_TYPE, or PostgreSQL's typname, which is "_text" for an array of texts.
	Type string

	// Collation is empty if the column compares bytes. Otherwise it is MySQL's name, or the locale of a nondeterministic collation of
	// PostgreSQL.
	Collation string
}

func (c CatalogColumn) isText() bool {
	return slices.Contains([]string{
		"char", "varchar", "tinytext", "text", "mediumtext", "longtext", "varbinary", "tinyblob", "blob", "mediumblob", "longblob",
		"bpchar", "citext", "_text", "_varchar", "_citext",
	}, c.Type)
}

func (c CatalogColumn) isInteger() bool {
	return slices.Contains([]string{"tinyint", "smallint", "mediumint", "int", "bigint", "int2", "int4", "int8"}, c.Type)
}

// hasUTF8Bytes reports whether the server stores the same bytes as a client gets.
func (c CatalogColumn) hasUTF8Bytes() bool {
	return c.Collation == "" || utf8Name.MatchString(c.Collation)
}

// unicodeCollations are those that ignore no more than the default one. Most languages only tell more letters apart.
const unicodeCollations = `unicode|unicode_520|general_mysql500|0900|de_pb_0900|uca1400|uca1400_german2|` +
	`croatian|czech|estonian|hungarian|latvian|polish|romanian|slovak|slovenian|spanish|spanish2|turkish`

var (
	// utf8Name matches MySQL's names for UTF-8, and those of its collations.
	utf8Name = regexp.MustCompile(`^utf8(mb[34])?($|_)`)

	knownMySQLCollation = regexp.MustCompile(`^(binary|` +
		`(utf8|utf8mb3|utf8mb4|latin1|ascii|cp1250|cp1251)_((0900_|nopad_)?bin|(general|swedish|german2)(_nopad)?_c[is])|` +
		`utf8(mb[34])?_(` + unicodeCollations + `)(_nopad)?(_a[is])?_c[is])$`)

	// knownICULocale matches the locales that only ignore case, or case and accents.
	knownICULocale = regexp.MustCompile(`(?i)^(und|en|en-US|)(-u-ks-level[12]|@colStrength=(primary|secondary))$`)
)

// hasKnownCollation reports whether a copy can predict which texts the column takes for equal.
func (c CatalogColumn) hasKnownCollation() bool {
	return c.Collation == "" || knownMySQLCollation.MatchString(c.Collation) || knownICULocale.MatchString(c.Collation)
}

func typeDoubt(name string) string {
	return "its query compares keys with values of the type " + name
}

func collationDoubt(name string) string {
	return "its query compares keys by the collation " + name
}
