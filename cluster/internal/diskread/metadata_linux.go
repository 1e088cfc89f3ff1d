package diskread

import (
	"errors"
	"syscall"
)

// isDamagedMetadata recognizes the errors that the kernel's file systems call EFSBADCRC and EFSCORRUPTED.
func isDamagedMetadata(err error) bool {
	return errors.Is(err, syscall.EBADMSG) || errors.Is(err, syscall.EUCLEAN)
}
