//go:build !linux

package master

// writeInDir calls write. Only Linux can deny root the permission to change a directory.
func writeInDir(_ string, write func() error) error {
	return write()
}
