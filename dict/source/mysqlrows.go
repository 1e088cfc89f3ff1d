package source

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"reflect"
)

// A server sends each value as text, and Postfix returns that text. The driver parses the text of numeric columns, and has no option
// to prevent it. Formatting the number again would turn 0042 into 42, and 1073741824 into 1.073741824e+09. A cast in SQL is no remedy,
// because a query may call a procedure, and loses its ORDER BY as a subquery. So this file tells the driver that all columns are strings.

// mysqlTypeVarString is the protocol's MYSQL_TYPE_VAR_STRING.
const mysqlTypeVarString = 0xfd

// errDriverChanged can only follow an update of the driver, and then fails every test of a MySQL source.
var errDriverChanged = errors.New("this build has an unsupported version of the MySQL driver")

// A rowFunc takes the columns of one row, with nil for NULL. The slices are valid only during the call.
type rowFunc func(row [][]byte) error

// queryRows passes the rows of a query's first result set to take, as the server has spelled them.
func queryRows(ctx context.Context, conn *sql.Conn, query string, take rowFunc) error {
	return withRows(ctx, conn, query, func(rows driver.Rows) error {
		if err := readAsText(rows, take); err != nil {
			return err
		}
		_, err := skipResultSets(rows)
		return err
	})
}

// queryDump is queryRows for a dump_query, which must return keys and values in one result set.
func (f *file) queryDump(ctx context.Context, conn *sql.Conn, query string, take rowFunc) error {
	return withRows(ctx, conn, query, func(rows driver.Rows) error {
		if len(rows.Columns()) < 2 {
			return errOneColumn
		}
		if err := readAsText(rows, take); err != nil {
			return err
		}
		skipped, err := skipResultSets(rows)
		if skipped > 0 {
			f.notice(severalResults)
		}
		return err
	})
}

// withRows sends a query, and passes the driver's own rows to read.
func withRows(ctx context.Context, conn *sql.Conn, query string, read func(driver.Rows) error) error {
	return conn.Raw(func(driverConn any) error {
		queryer, ok := driverConn.(driver.QueryerContext)
		if !ok {
			return errDriverChanged
		}
		rows, err := queryer.QueryContext(ctx, query, nil)
		if err != nil {
			return err
		}
		defer rows.Close()
		return read(rows)
	})
}

func readAsText(rows driver.Rows, take rowFunc) error {
	values := make([]driver.Value, len(rows.Columns()))
	if err := declareStrings(rows); err != nil {
		return err
	}

	row := make([][]byte, len(values))
	for {
		err := rows.Next(values)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		for i, value := range values {
			text, isText := value.([]byte)
			if !isText && value != nil {
				return fmt.Errorf("%w: it returns a %T", errDriverChanged, value)
			}
			row[i] = text
		}
		if err := take(row); err != nil {
			return err
		}
	}
}

// declareStrings sets rows.rs.columns[i].fieldType, which the driver does not export.
func declareStrings(rows driver.Rows) error {
	columns := fieldOf(fieldOf(reflect.Indirect(reflect.ValueOf(rows)), "rs"), "columns")
	if columns.Kind() != reflect.Slice {
		return errDriverChanged
	}
	for i := range columns.Len() {
		fieldType := fieldOf(columns.Index(i), "fieldType")
		if fieldType.Kind() != reflect.Uint8 {
			return errDriverChanged
		}
		*(*uint8)(fieldType.Addr().UnsafePointer()) = mysqlTypeVarString
	}
	return nil
}

// fieldOf returns a field of a struct, or the zero Value if there is none.
func fieldOf(value reflect.Value, name string) reflect.Value {
	if value.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	return value.FieldByName(name)
}

// skipResultSets reads the rest of an answer. That also uncovers the error of a procedure that fails after its rows.
func skipResultSets(rows driver.Rows) (skipped int, err error) {
	sets, ok := rows.(driver.RowsNextResultSet)
	if !ok {
		return 0, errDriverChanged
	}
	for ; ; skipped++ {
		err := sets.NextResultSet()
		if err == io.EOF {
			return skipped, nil
		}
		if err != nil {
			return skipped, err
		}
	}
}
