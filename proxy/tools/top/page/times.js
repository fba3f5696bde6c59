// The times that only the browser knows: those in the reader's zone, and the age of the figures.

export const currentTime = () => Date.now() / 1000;

/** @param {number} seconds */
export function duration(seconds) {
  if (seconds < 60) return `${Math.floor(seconds)} s`;
  return seconds < 3600 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

/** @param {number} time in seconds since 1970 */
export const timeOfDay = time => new Date(time * 1000).toTimeString().slice(0, 8);

/** @param {number} time in seconds since 1970 */
export const minuteOfDay = time => timeOfDay(time).slice(0, 5);

/** @param {number} time in seconds since 1970 */
export const dayAndTime = time => `${new Date(time * 1000).toLocaleDateString("en", { month: "short", day: "numeric" })}, ${timeOfDay(time)}`;
