// Package model describes what is checked: the Postfix instances of a site, the uses that they make of each table, and the entries.
//
// The role of a table follows from the parameters that name it (package catalog). One table can have several uses, and an entry is judged
// in each of them. Tables are immutable versions, so the same instance can be traced before and after a change.
//
// This package reports no problems. It has the vocabulary that all steps of a check share.
package model
