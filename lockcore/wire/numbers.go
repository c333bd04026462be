package wire

import (
	"encoding/binary"
	"strconv"
)

// appendNumber appends a space and a decimal. It writes a token eight digits at a time, because every
// grant has one.
func appendNumber(dst []byte, v uint64) []byte {
	if v < 1e18 || v >= 1e19 {
		return strconv.AppendUint(append(dst, ' '), v, 10)
	}
	first := byte(v / 1e18)
	next := byte(v / 1e16 % 100)
	dst = append(dst, ' ', '0'+first, '0'+next/10, '0'+next%10)
	dst = binary.LittleEndian.AppendUint64(dst, formatEight(v/1e8%1e8))
	return binary.LittleEndian.AppendUint64(dst, formatEight(v%1e8))
}

// formatEight is the reverse of eightDigits, for a number below 10^8.
func formatEight(v uint64) (text uint64) {
	// Each step halves all groups at once: into four digits, then two, then one. For numbers that
	// small, the multiplications and shifts divide by 100 and by 10.
	v = v/10000 | v%10000<<32
	high := v * 10486 >> 20 & 0x0000007f0000007f
	v = high | (v-high*100)<<16
	high = v * 103 >> 10 & 0x000f000f000f000f
	return (high | (v-high*10)<<8) + '0'*eachByte
}
