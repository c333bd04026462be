package api

// Whole returns the exact bytes of the key.
//
// Deprecated: Use [Key.Raw].
func (k Key) Whole() string { return k.Raw() }
