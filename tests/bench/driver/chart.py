"""A bar chart of ratios, as SVG."""
import html
import math

LEFT, PER_DOUBLING, ROW, TOP = 350, 80, 26, 48


def draw(title: str, ratios: dict[str, float]) -> str:
    """`ratios` maps labels to factors; the scale is logarithmic, and bars start at 1."""
    def x_of(ratio: float) -> int:
        return LEFT + round(PER_DOUBLING * math.log2(ratio / min(1, *ratios.values())))
    width, height = x_of(max(8, *ratios.values())) + 70, TOP + ROW * len(ratios) + 10
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
             'font-family="sans-serif" font-size="13">',
             '<rect width="100%" height="100%" fill="white"/>',
             f'<text x="16" y="26" font-weight="bold">{html.escape(title)}</text>']
    for row, (label, ratio) in enumerate(ratios.items()):
        y, (start, end) = TOP + ROW * row, sorted((x_of(1), x_of(ratio)))
        colour = "#2f6fb0" if ratio >= 1 else "#b0542f"
        parts += [
            f'<text x="{LEFT - 10}" y="{y + 13}" text-anchor="end">{html.escape(label)}</text>',
            f'<rect x="{start}" y="{y}" width="{end - start}" height="18" fill="{colour}"/>',
            f'<text x="{end + 6}" y="{y + 13}">{ratio:.1f}×</text>']
    parts.append(f'<path d="M{x_of(1)} {TOP - 6}V{height - 10}" stroke="black"/></svg>\n')
    return "\n".join(parts)
