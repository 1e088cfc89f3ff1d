package testkit

import "os"

// Size chooses how much a test does: quick for "make test", or long for "make long", which sets LONG=1.
func Size[T any](quick, long T) T {
	if os.Getenv("LONG") == "1" {
		return long
	}
	return quick
}
