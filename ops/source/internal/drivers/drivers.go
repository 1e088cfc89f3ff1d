// Package drivers lists the kinds of database that postraft can read. It is the only place that does.
package drivers

import (
	"fmt"
	"strings"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/ldap"
	"postraft/ops/source/internal/mysql"
	"postraft/ops/source/internal/pgsql"
)

// all returns the drivers, in the order in which messages name them.
func all() []conn.Driver {
	return []conn.Driver{
		mysql.Driver{},
		pgsql.Driver{},
		ldap.Driver{},
	}
}

// For returns the driver for one of Postfix's table types, such as "mysql". ok is false if there is none.
func For(tableType string) (driver conn.Driver, ok bool) {
	for _, driver := range all() {
		if driver.Traits().Type == tableType {
			return driver, true
		}
	}
	return nil, false
}

// Require is like For, but returns an error for a type without a driver.
func Require(tableType string) (conn.Driver, error) {
	driver, ok := For(tableType)
	if !ok {
		return nil, fmt.Errorf("postraft cannot read tables of the type %q: want %s", tableType, Forms())
	}
	return driver, nil
}

// Forms returns the syntax of the sources on a server, as in "mysql:FILE, pgsql:FILE".
func Forms() string {
	var forms []string
	for _, driver := range all() {
		forms = append(forms, driver.Traits().Type+":FILE")
	}
	return strings.Join(forms, ", ")
}
