//! Reads from an original's header whether it is a saved screen, how it is laid out, and where its slices lie.

use dicom_core::header::Tag;
use dicom_dictionary_std::tags;
use tessera_clinical::screening::{Appearance, VOLUME_SLICES_MIN, names_head};

use super::header::{Item, Value};
use crate::charset::{CharacterSets, TextKind};
use crate::values;

const SCREEN_TYPES: [&str; 7] = ["SECONDARY", "SCREEN", "SAVE", "REPORT", "DOSE", "DEMOGRAPHIC", "INVALID"];
/// In a series description without its separators.
const SCREEN_WORDS: &str = "screensave screenshot screencap savescreen savedscreen snapshot report doseinfo doserecord \
                            patientprotocol patientinfo summary worksheet 截图 截屏 屏幕 报告 剂量信息 患者信息 病人信息 胶片";
/// An ultrasound's scan area moves a little with its depth.
const REGION_STEP: u32 = 32;
const LAYOUT_VALUE_BYTES_MAX: usize = 256;

fn items(item: &Item, tag: Tag) -> &[Item] {
    match item.0.get(&tag) {
        Some(Value::Items(items)) => items,
        _ => &[],
    }
}

pub fn numbers<const N: usize>(item: &Item, tag: Tag) -> Option<[f64; N]> {
    item.text(tag).split('\\').map(values::decimal).collect::<Option<Vec<f64>>>()?.try_into().ok()
}

/// The item that has a functional group's attributes for a frame. A classic image has them at its top.
pub fn group_of(top: &Item, frame: usize, group: Tag) -> &Item {
    let own = items(top, tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE).get(frame);
    let shared = items(top, tags::SHARED_FUNCTIONAL_GROUPS_SEQUENCE).first();
    own.into_iter().chain(shared).find_map(|it| items(it, group).first()).unwrap_or(top)
}

/// Between rows, and between columns.
pub fn spacing(top: &Item, frame: usize) -> Option<[f64; 2]> {
    numbers(group_of(top, frame, tags::PIXEL_MEASURES_SEQUENCE), tags::PIXEL_SPACING)
}

pub fn orientation(top: &Item, frame: usize) -> Option<[f64; 6]> {
    numbers(group_of(top, frame, tags::PLANE_ORIENTATION_SEQUENCE), tags::IMAGE_ORIENTATION_PATIENT)
}

/// The first component of a SOP class below the storage root.
pub fn family(class: &str) -> &str {
    class.split('.').next().unwrap_or_default()
}

fn image_type(top: &Item) -> String {
    String::from_utf8_lossy(top.bytes(tags::IMAGE_TYPE)).to_ascii_uppercase()
}

/// Whether a volume's slices are the tiles of one frame.
pub fn is_mosaic(top: &Item) -> bool {
    let kind = image_type(top);
    kind.contains("MOSAIC") || kind.contains("VFRAME")
}

/// Whether the image's text is in no fixed place, so that no device's masks cover it.
pub fn is_capture(top: &Item, class: &str, charset: &CharacterSets) -> bool {
    let kind = image_type(top);
    let is_by_class = match family(class) {
        "66" => return false,
        "7" | "77" => true,
        // Every ultrasound is annotated. A saved screen has no scan area, and the fourth value lists no scan mode.
        "3" | "6" => {
            let has_no_mode = kind.split('\\').nth(3).is_some_and(|it| it.starts_with("0000"));
            items(top, tags::SEQUENCE_OF_ULTRASOUND_REGIONS).is_empty() && (kind.contains("DERIVED") || has_no_mode)
        }
        // Colour in these classes is a workstation's rendering.
        _ => {
            top.text(tags::BURNED_IN_ANNOTATION).starts_with(['Y', 'y']) || top.short(tags::SAMPLES_PER_PIXEL) > Some(1)
        }
    };
    let mut description = charset.text(top.bytes(tags::SERIES_DESCRIPTION), TextKind::Values).to_lowercase();
    description.retain(char::is_alphanumeric);
    let marks = [tags::CONVERSION_TYPE, tags::DATE_OF_SECONDARY_CAPTURE, tags::SECONDARY_CAPTURE_DEVICE_MANUFACTURER];
    is_by_class
        // Only a real segmentation passes without a released device.
        || top.text(tags::MODALITY).eq_ignore_ascii_case("SEG")
        || SCREEN_TYPES.iter().any(|it| kind.contains(*it))
        || SCREEN_WORDS.split(' ').any(|it| description.contains(it))
        || marks.iter().any(|it| !top.bytes(*it).trim_ascii().is_empty())
}

/// Everything but what the pixels show.
pub fn read(top: &Item, class: &str, charset: &CharacterSets) -> Appearance {
    let (mut it, kind) = (Appearance::default(), image_type(top));
    let frames = values::integer(top.text(tags::NUMBER_OF_FRAMES)).unwrap_or(1).max(1) as u64;
    let placed = extent(top);
    let is_sectional = matches!(family(class), "2" | "4" | "128" | "130")
        || matches!(class, "6.2" | "13.1.1")
        || kind.contains("RECON")
        || (placed.is_some() && class != "13.1.3");
    if is_mosaic(top) {
        // Its position is not that of its tiles.
        it.slices = VOLUME_SLICES_MIN;
    } else if is_sectional && !(family(class) == "2" && kind.contains("LOCALIZER")) {
        it.slices = frames;
        let is_stack = frames > 1 && items(top, tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE).is_empty();
        let step = numbers::<1>(top, tags::SPACING_BETWEEN_SLICES).or_else(|| numbers(top, tags::SLICE_THICKNESS));
        let (low, high) = placed.unwrap_or_default();
        it.extent = if is_stack { step.map(|[step]| (low, high + step.abs() * frames as f64)) } else { placed };
    }
    let anatomy = items(group_of(top, 0, tags::FRAME_ANATOMY_SEQUENCE), tags::ANATOMIC_REGION_SEQUENCE);
    let coil = group_of(top, 0, tags::MR_RECEIVE_COIL_SEQUENCE).bytes(tags::RECEIVE_COIL_NAME);
    let mut labels =
        anatomy.iter().map(|it| it.bytes(tags::CODE_MEANING)).chain([top.bytes(tags::PROTOCOL_NAME), coil]);
    it.names_head = labels.any(|label| names_head(&charset.text(label, TextKind::Values)));
    it.is_recognisable = top.text(tags::RECOGNIZABLE_VISUAL_FEATURES).starts_with(['Y', 'y']);
    it.frame_of_reference = top.text(tags::FRAME_OF_REFERENCE_UID).chars().take(64).collect();
    it.layout = layout(top, &kind);
    it
}

/// Of the corners of all frames. `None` if any frame has no position.
fn extent(top: &Item) -> Option<(f64, f64)> {
    let [rows, columns] = [tags::ROWS, tags::COLUMNS].map(|it| top.short(it).unwrap_or(0) as f64);
    let (mut low, mut high) = (f64::MAX, f64::MIN);
    for frame in 0..items(top, tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE).len().max(1) {
        let position = numbers::<3>(group_of(top, frame, tags::PLANE_POSITION_SEQUENCE), tags::IMAGE_POSITION_PATIENT)?;
        let (axes, steps) = (orientation(top, frame).unwrap_or_default(), spacing(top, frame).unwrap_or([1.0; 2]));
        let (across, down) = (axes[2] * steps[1] * columns, axes[5] * steps[0] * rows);
        low = low.min(position[2] + across.min(0.0) + down.min(0.0));
        high = high.max(position[2] + across.max(0.0) + down.max(0.0));
    }
    Some((low, high))
}

fn layout(top: &Item, kind: &str) -> Vec<u8> {
    let mut layout = vec![u8::from(kind.contains("ORIGINAL"))];
    for tag in [tags::SOFTWARE_VERSIONS, tags::BURNED_IN_ANNOTATION] {
        layout.extend(top.bytes(tag).trim_ascii().iter().take(LAYOUT_VALUE_BYTES_MAX));
        layout.push(0);
    }
    let regions = items(top, tags::SEQUENCE_OF_ULTRASOUND_REGIONS);
    let edges =
        |tag: Tag| regions.iter().filter_map(move |it| it.bytes(tag).first_chunk().copied().map(u32::from_le_bytes));
    let starts = [tags::REGION_LOCATION_MIN_X0, tags::REGION_LOCATION_MIN_Y0].map(|it| edges(it).min());
    let ends = [tags::REGION_LOCATION_MAX_X1, tags::REGION_LOCATION_MAX_Y1].map(|it| edges(it).max());
    layout.extend(starts.into_iter().chain(ends).flatten().flat_map(|it| (it / REGION_STEP).to_le_bytes()));
    layout
}
