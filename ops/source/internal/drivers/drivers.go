// Package drivers lists the kinds of database that postraft can read. It is the only place that does.
package drivers

import (
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/ldap"
	"postraft/ops/source/internal/mysql"
	"postraft/ops/source/internal/pgsql"
)

// All returns the drivers, in the order in which messages name them.
func All() []conn.Driver {
	return []conn.Driver{
		mysql.Driver{},
		pgsql.Driver{},
		ldap.Driver{},
	}
}

// For returns the driver for one of Postfix's table types, such as "mysql". ok is false if there is none.
func For(tableType string) (driver conn.Driver, ok bool) {
	for _, driver := range All() {
		if driver.Traits().Type == tableType {
			return driver, true
		}
	}
	return nil, false
}
