// watchChoice calls onChange when the operator picks another radio button in a group. It returns a
// function that gives the current value.
export function watchChoice(group, onChange) {
	group.addEventListener("change", onChange);
	return () => group.querySelector(":checked").value;
}
