package mysql

// This file runs one query, and passes on its rows as the server has spelled them.
//
// A server sends each value as text, and Postfix returns that text. The client library parses the text of numeric columns, and has no option
// to prevent it. Formatting the number again would turn 0042 into 42, and 1073741824 into 1.073741824e+09. A cast in SQL is no remedy,
// because a query may call a procedure, and loses its ORDER BY as a subquery. So this file tells the library that all columns are strings.

import (
	"context"
	"database/sql/driver"
	"errors"
	"fmt"
	"io"
	"reflect"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/sqltable"
)

// typeVarString is the protocol's MYSQL_TYPE_VAR_STRING.
const typeVarString = 0xfd

// errLibraryChanged can only follow an update of the library, and then fails every test of a MySQL source.
var errLibraryChanged = errors.New("this build has an unsupported version of the MySQL driver")

// A resultShape describes the answer to a query.
type resultShape struct {
	columns     int // of the first result set
	skippedSets int // the further result sets, which only a procedure returns
}

// run passes the rows of a query's first result set to take.
func (s *session) run(ctx context.Context, query string, take sqltable.RowFunc) (resultShape, error) {
	var shape resultShape
	s.socket.beginRow()
	err := s.conn.Raw(func(libraryConn any) error {
		queryer, ok := libraryConn.(driver.QueryerContext)
		if !ok {
			return errLibraryChanged
		}
		rows, err := queryer.QueryContext(ctx, query, nil)
		if err != nil {
			return err
		}
		shape, err = s.readResult(rows, take)
		if err != nil && !isAnswer(err) {
			s.socket.Close() // rows.Close would otherwise read the rest of the result, which may have no end.
		}
		rows.Close()
		return err
	})

	switch {
	case s.socket.isTooLarge:
		return shape, conn.ErrRowTooLarge
	case err != nil && ctx.Err() != nil:
		s.hasAbandoned = true
	case hasNumber(err, erReadOnlyTransaction):
		return shape, fmt.Errorf("%w: %w", dberr.ErrWrites, err)
	case lacksPrivilege(err):
		return shape, dberr.WithKind(conn.ErrNoPrivilege, err)
	}
	return shape, err
}

func (s *session) readResult(rows driver.Rows, take sqltable.RowFunc) (resultShape, error) {
	shape := resultShape{columns: len(rows.Columns())}
	if err := s.readAsText(rows, take); err != nil {
		return shape, err
	}

	// Reading the other result sets also uncovers the error of a procedure that fails after its rows.
	sets, ok := rows.(driver.RowsNextResultSet)
	if !ok {
		return shape, errLibraryChanged
	}
	for {
		err := sets.NextResultSet()
		if err == io.EOF {
			return shape, nil
		}
		if err != nil {
			return shape, err
		}
		shape.skippedSets++
	}
}

func (s *session) readAsText(rows driver.Rows, take sqltable.RowFunc) error {
	if err := declareStrings(rows); err != nil {
		return err
	}
	values := make([]driver.Value, len(rows.Columns()))
	row := make([][]byte, len(values))
	for {
		s.socket.beginRow()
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
				return fmt.Errorf("%w: it returns a %T", errLibraryChanged, value)
			}
			row[i] = text
		}
		if err := take(row); err != nil {
			return err
		}
	}
}

// declareStrings sets rows.rs.columns[i].fieldType, which the library does not export.
func declareStrings(rows driver.Rows) error {
	resultSet := fieldOf(reflect.Indirect(reflect.ValueOf(rows)), "rs")
	columns := fieldOf(resultSet, "columns")
	if columns.Kind() != reflect.Slice {
		return errLibraryChanged
	}
	for i := range columns.Len() {
		fieldType := fieldOf(columns.Index(i), "fieldType")
		if fieldType.Kind() != reflect.Uint8 {
			return errLibraryChanged
		}
		*(*uint8)(fieldType.Addr().UnsafePointer()) = typeVarString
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
