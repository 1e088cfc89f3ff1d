package acl

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// maxAttributeSize is the kernel's limit for the value of an extended attribute.
const maxAttributeSize = 64 << 10

// getAttribute returns the value of an extended attribute, which is empty if the file lacks it.
func getAttribute(file *os.File, name string) ([]byte, error) {
	return readValue(func(value []byte) (int, error) { return unix.Fgetxattr(int(file.Fd()), name, value) })
}

// getAttributeAt is getAttribute for a file that the caller may be unable to open.
func getAttributeAt(path, name string) ([]byte, error) {
	return readValue(func(value []byte) (int, error) { return unix.Getxattr(path, name, value) })
}

func readValue(get func(value []byte) (int, error)) ([]byte, error) {
	value := make([]byte, maxAttributeSize)
	size, err := get(value)
	if errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the access control list: %w", err)
	}
	return value[:size], nil
}

func setAttribute(file *os.File, name string, value []byte) error {
	if err := unix.Fsetxattr(int(file.Fd()), name, value, 0); err != nil {
		return fmt.Errorf("set an access control list: %w", err)
	}
	return nil
}
