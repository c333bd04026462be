package env

import (
	"encoding/binary"
	"unsafe"

	"golang.org/x/sys/windows"
)

// Every process can read the kernel's KUSER_SHARED_DATA at a fixed address. These are two of its 32-bit fields.
const (
	sharedData = 0x7ffe0000
	// bootCounter is the field BootId, which Windows raises at every start.
	bootCounter = sharedData + 0x2c4
	// bootCookie is the field Cookie, a random number that Windows draws at every start.
	bootCookie = sharedData + 0x330
)

// timeOfDay is SYSTEM_TIMEOFDAY_INFORMATION.
type timeOfDay struct {
	bootTime int64
	_        [3]int64
	// bootTimeBias is how far bootTime has moved, because it follows each change of the clock.
	bootTimeBias int64
	_            int64
}

// readBootID joins three values, because Windows has no ID of a boot. The counter alone repeats on a twin
// machine, the time of the start repeats if the clock's battery is dead, and the cookie is short.
//
// Reliance: Windows keeps the three values constant while it runs. See TestBootIsTheSameInAnotherProcess.
func readBootID() ([]byte, error) {
	var times timeOfDay
	err := windows.NtQuerySystemInformation(windows.SystemTimeOfDayInformation, unsafe.Pointer(&times), uint32(unsafe.Sizeof(times)), nil)
	if err != nil {
		return nil, err
	}
	id := binary.LittleEndian.AppendUint64(nil, uint64(times.bootTime-times.bootTimeBias))

	for _, address := range []uintptr{bootCounter, bootCookie} {
		var field [4]byte
		if err := windows.ReadProcessMemory(windows.CurrentProcess(), address, &field[0], uintptr(len(field)), nil); err != nil {
			return nil, err
		}
		id = append(id, field[:]...)
	}
	return id, nil
}
