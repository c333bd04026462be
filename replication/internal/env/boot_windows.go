package env

import (
	"strconv"

	"golang.org/x/sys/windows/registry"
)

// readBootID returns the number that Windows raises at every start.
func readBootID() ([]byte, error) {
	const path = `SYSTEM\CurrentControlSet\Control\Session Manager\Memory Management\PrefetchParameters`
	key, err := registry.OpenKey(registry.LOCAL_MACHINE, path, registry.QUERY_VALUE)
	if err != nil {
		return nil, err
	}
	defer key.Close()

	number, _, err := key.GetIntegerValue("BootId")
	return strconv.AppendUint(nil, number, 10), err
}
