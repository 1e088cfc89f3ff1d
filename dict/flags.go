package dict

// This file has the flags with which Postfix opens a table and describes it. Their values are part of the proxymap protocol.

// Flags are the DICT_FLAG_* bits of Postfix's src/util/dict.h. Proxymap requests and replies carry them. Bits that have
// no name here are passed on unchanged.
type Flags uint32

const (
	DupWarn     Flags = 1 << 0  // update: keep the old entry and warn
	Try0Null    Flags = 1 << 2  // database files: keys without a trailing NUL
	Try1Null    Flags = 1 << 3  // database files: keys with a trailing NUL
	Fixed       Flags = 1 << 4  // the table's keys are fixed strings
	Pattern     Flags = 1 << 5  // the table's keys are patterns
	DupReplace  Flags = 1 << 7  // update: replace the old entry
	SyncUpdate  Flags = 1 << 8  // make each update durable
	NoRegSub    Flags = 1 << 11 // leave out rules with $number in the result
	FoldFix     Flags = 1 << 14 // fold keys of Fixed tables
	MultiWriter Flags = 1 << 18 // safe with several writers
	UTF8Request Flags = 1 << 19 // keys and values must be UTF-8 if smtputf8_enable=yes
	UTF8Active  Flags = 1 << 20 // the owner of the table checks and folds UTF-8
	Surrogate   Flags = 1 << 22 // the table cannot be opened
)
