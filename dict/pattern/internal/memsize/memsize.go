// Package memsize estimates the heap memory of values, without what they point to.
package memsize

import "reflect"

// Of returns the bytes that a separately allocated T occupies.
func Of[T any]() int64 {
	return roundUp(int64(reflect.TypeFor[T]().Size()))
}

// Slice returns the bytes that the array behind a slice occupies.
func Slice[T any](s []T) int64 {
	return roundUp(int64(cap(s)) * int64(reflect.TypeFor[T]().Size()))
}

// String returns the bytes that the text of a separately allocated string occupies.
func String(s string) int64 {
	return roundUp(int64(len(s)))
}

// roundUp approximates the size classes of Go's allocator.
func roundUp(size int64) int64 {
	if size <= 24 {
		return (size + 7) &^ 7
	}
	return (size + 15) &^ 15
}
