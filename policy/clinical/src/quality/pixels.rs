//! Judges a series by the samples of its pixels.

use super::series::Series;
use super::{FrameSample, Pixels, Remark, Unexamined, exceeds};

/// A stack may begin and end outside the body. Up to this share of it may be blank at each end.
const BLANK_END_PERCENT: usize = 15;

pub fn damaged(series: &Series<'_>) -> Option<Remark> {
    let count = series.images.iter().filter(|image| image.pixels == Pixels::Damaged).count();
    let english = "the pixel data is missing, incomplete or corrupt; send the images again";
    (count > 0).then(|| Remark::found(count, english, "像素数据缺失、不完整或已损坏，请重新发送图像"))
}

fn samples(series: &Series<'_>) -> Vec<FrameSample> {
    let frames = series.sources().flat_map(|image| match &image.pixels {
        Pixels::Sampled { frames, .. } => frames.as_slice(),
        _ => &[],
    });
    frames.copied().collect()
}

pub fn blank(series: &Series<'_>, above_percent: u8) -> Option<Remark> {
    let frames = samples(series);
    let total = frames.len();
    let mut count = frames.iter().filter(|frame| frame.is_blank).count();
    let is_stack_or_clip = total > series.images.len() || !series.first.slices.is_empty();
    if is_stack_or_clip && count < total {
        let allowed = (total * BLANK_END_PERCENT / 100).max(1);
        let leading = frames.iter().take_while(|frame| frame.is_blank).count();
        let trailing = frames.iter().rev().take_while(|frame| frame.is_blank).count();
        count -= [leading, trailing].into_iter().filter(|run| *run <= allowed).sum::<usize>();
    }
    if !exceeds(count, total, above_percent) {
        return unexamined(series, "blank images", "空白图像");
    }
    let english = format!("blank images: {count} of {total} examined");
    Some(Remark::found(count, english, format!("已检查的 {total} 幅图像中有 {count} 幅为空白")))
}

pub fn saturated(series: &Series<'_>, above_percent: u8, area_percent: u8) -> Option<Remark> {
    let frames = samples(series);
    let (total, count) = (frames.len(), frames.iter().filter(|it| it.saturated_percent > area_percent).count());
    if !exceeds(count, total, above_percent) {
        return unexamined(series, "saturation", "像素饱和");
    }
    Some(Remark::found(
        count,
        format!("more than {area_percent}% of the image centre is saturated in {count} of {total} examined"),
        format!("已检查的 {total} 幅图像中有 {count} 幅中心区域饱和超过 {area_percent}%"),
    ))
}

fn unexamined(series: &Series<'_>, subject: &str, subject_zh: &str) -> Option<Remark> {
    let mut causes = series.sources().filter_map(|image| match image.pixels {
        Pixels::Unexamined(cause) => Some(cause),
        _ => None,
    });
    let (english, chinese) = match causes.next()? {
        Unexamined::NotRequested => ("the pixels were not read".into(), "未读取像素数据".into()),
        Unexamined::Compressed(name) => {
            (format!("{name} compression is not decoded"), format!("不支持解码 {name} 压缩"))
        }
        Unexamined::Format => ("the pixel format is not supported".into(), "不支持该像素格式".into()),
        Unexamined::TooLarge => ("the compressed frames are too large".into(), "压缩帧过大".into()),
    };
    let english = format!("not checked for {subject}: {english}");
    Some(Remark::not_run(1 + causes.count(), english, format!("未检查{subject_zh}：{chinese}")))
}
