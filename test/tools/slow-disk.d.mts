export function slowDiskLauncher(delayMs: number): readonly string[];
export function maybeDelaySyncs(): void;
