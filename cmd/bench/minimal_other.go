//go:build !linux

package main

import "errors"

func serveOnOneThread(int, minimalTables) error {
	return errors.New("the minimal server needs Linux")
}
