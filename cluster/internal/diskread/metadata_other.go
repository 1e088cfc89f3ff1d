//go:build !linux

package diskread

// isDamagedMetadata returns false, because only Linux uses EBADMSG and EUCLEAN for that purpose.
func isDamagedMetadata(error) bool {
	return false
}
