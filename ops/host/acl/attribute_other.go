//go:build !linux

package acl

import (
	"errors"
	"fmt"
	"os"
)

func getAttribute(*os.File, string) ([]byte, error) {
	return nil, nil
}

func getAttributeAt(string, string) ([]byte, error) {
	return nil, nil
}

func setAttribute(*os.File, string, []byte) error {
	return fmt.Errorf("set an access control list: %w", errors.ErrUnsupported)
}
