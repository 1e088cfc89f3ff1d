package dict

// This file has the one list of the types of indexed files, which postmap(1) calls databases. Code that treats some of them differently
// asks for a property, so that a new type needs only a new row.

import (
	"encoding/binary"
	"slices"
)

// A DatabaseType is a table type whose entries postmap(1) copies from a text file into an indexed file.
type DatabaseType struct {
	Name   string // as in main.cf
	Suffix string // what postmap adds to the name of the text file

	// Postfix 3.11 can redirect a Berkeley DB table to another type, for example open hash:/x as lmdb:/x (NON_BERKELEYDB_README).
	// RedirectParameter is the main.cf parameter that names the replacement type. It is empty for types that are never redirected.
	RedirectParameter string

	// HasTwoFiles says that a file with the suffix .dir belongs to the database too. Two files cannot be replaced atomically, and the
	// timestamp of one does not tell whether the other has changed.
	HasTwoFiles bool

	// IsUnlistable says that "postmap -s" fails in some versions of Postfix.
	IsUnlistable bool

	// IsRecreated says that postmap makes a new file each time. It rewrites the other types in place, so their files keep an ACL.
	IsRecreated bool

	magic       uint32 // the number that identifies a file of this type; zero if there is none
	magicOffset int    // in bytes
}

// databaseTypes is in the order of preference for a new database.
var databaseTypes = []DatabaseType{
	{Name: "lmdb", Suffix: ".lmdb", magic: 0xbeefc0de, magicOffset: 16},
	{Name: "hash", Suffix: ".db", RedirectParameter: "default_database_type", magic: 0x00061561, magicOffset: 12},
	{Name: "btree", Suffix: ".db", RedirectParameter: "default_cache_db_type", magic: 0x00053162, magicOffset: 12},
	{Name: "cdb", Suffix: ".cdb", IsUnlistable: true, IsRecreated: true},
	{Name: "dbm", Suffix: ".pag", HasTwoFiles: true},
	{Name: "sdbm", Suffix: ".pag", HasTwoFiles: true},
}

// DatabaseTypeOf returns the properties of a table type. They are all zero for a type without a database.
func DatabaseTypeOf(typ string) DatabaseType {
	for _, t := range databaseTypes {
		if t.Name == typ {
			return t
		}
	}
	return DatabaseType{}
}

// DatabaseSuffix returns the suffix of a type's indexed file, such as ".db". It is empty for a type without an indexed file.
func DatabaseSuffix(typ string) string {
	return DatabaseTypeOf(typ).Suffix
}

// IsBerkeleyDB reports whether Berkeley DB stores this type. All such types have the same suffix, and Postfix may redirect them.
func (t DatabaseType) IsBerkeleyDB() bool {
	return t.RedirectParameter != ""
}

// DatabaseTypes returns the names of all types of databases, in the order of preference for a new one.
func DatabaseTypes() []string {
	var names []string
	for _, t := range databaseTypes {
		names = append(names, t.Name)
	}
	return names
}

// SingleFileDatabaseTypes returns the types whose database is one file. Only these are used to create a database.
func SingleFileDatabaseTypes() []string {
	return slices.DeleteFunc(DatabaseTypes(), func(typ string) bool { return DatabaseTypeOf(typ).HasTwoFiles })
}

// BerkeleyDBTypes returns the types that Postfix may redirect.
func BerkeleyDBTypes() []string {
	return slices.DeleteFunc(DatabaseTypes(), func(typ string) bool { return !DatabaseTypeOf(typ).IsBerkeleyDB() })
}

// RedirectTargetTypes returns the types that may replace a Berkeley DB type.
func RedirectTargetTypes() []string {
	return slices.DeleteFunc(SingleFileDatabaseTypes(), func(typ string) bool { return DatabaseTypeOf(typ).IsBerkeleyDB() })
}

// DatabaseSuffixes returns the suffixes of some types of databases, each suffix once.
func DatabaseSuffixes(types []string) []string {
	var suffixes []string
	for _, typ := range types {
		suffix := DatabaseSuffix(typ)
		if !slices.Contains(suffixes, suffix) {
			suffixes = append(suffixes, suffix)
		}
	}
	return suffixes
}

// DatabaseHeadSize is how many bytes from the start of a file RecognizeDatabase needs at most.
const DatabaseHeadSize = 64

// RecognizeDatabase returns the type whose magic number is in the start of a file, or "" if there is none. It accepts both byte orders,
// because the file may have been copied from another host.
func RecognizeDatabase(head []byte) string {
	const magicSize = 4
	for _, t := range databaseTypes {
		if t.magic == 0 || len(head) < t.magicOffset+magicSize {
			continue
		}
		number := head[t.magicOffset:]
		if binary.LittleEndian.Uint32(number) == t.magic || binary.BigEndian.Uint32(number) == t.magic {
			return t.Name
		}
	}
	return ""
}
